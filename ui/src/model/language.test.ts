import { readdirSync, readFileSync, existsSync } from 'node:fs';

import { expect, test } from 'vitest';

import {
  edit,
  idOf,
  pair,
  parse,
  pasted,
  print,
  renamed,
  statements,
  values,
  withoutSecrets,
  withValue,
} from './language';
import { inWords, repeatedMember, sentenceOf, wordsOf } from './sentences';
import { written } from './tray';

const CASES = '../crates/core/crm-language/cases';
/** All that the crm shell shows in its own tests. */
const shown = readdirSync(CASES)
  .map((name) => `${CASES}/${name}/shown`)
  .filter(existsSync)
  .map((path) => readFileSync(path, 'utf8'));

test('printing a statement keeps its words, and an untouched text is no edit', () => {
  expect(shown.length).toBeGreaterThan(10);
  for (const text of shown) {
    for (const { words } of statements(text)) expect(parse(print(words))).toEqual(words);
    expect(
      edit(
        text,
        text.replaceAll('\n', '\r\n').replace(/^#.*\r$/gm, (line) => line.trimEnd()),
      ),
    ).toBeNull();
  }
});

test('any value stays one value', () => {
  for (const value of ['a b', '"', "it's", 'back\\', '\\"', 'x=y', '#', ' lead', 'meta', '<b>', 'ü€']) {
    const words = withValue(parse('primitive a Dummy op monitor interval=5s'), 'params', 'fake', value);
    expect(values(parse(print(words)), 'params').get('fake')).toBe(value);
    expect(words.map(({ raw }) => raw).slice(3, 6)).toEqual(['params', pair('fake', value).raw, 'op']);
  }
});

test('a form leaves alone what it does not show', () => {
  const set = (text: string, value: string) =>
    print(withValue(parse(text), 'params', 'fake', value)).replace(/ \\\n /g, '');
  expect(set('primitive a Dummy params rule #uname eq n1 fake=1', '2')).toBe(
    'primitive a Dummy params rule #uname eq n1 fake=1 params fake=2',
  );
  expect(set('primitive a Dummy fake=1 meta x=y', '')).toBe('primitive a Dummy meta x=y');
});

test('an edit holds only what has changed, on its own lines', () => {
  const original =
    '# why\nprimitive a Dummy \\\n  params fake=1\nprimitive b Dummy\nprimitive c Dummy\nrsc_defaults r:\n';
  expect(edit(original, original.replace('b Dummy', 'b Stateful').replace('primitive c Dummy\n', ''))).toEqual({
    text: '\n\n\nprimitive b Stateful',
    replaces: ['b', 'c'],
  });
  expect(edit(original, original.replace('why', 'because'))?.replaces).toEqual(['a']);
  const ids = ['node 1: n1', 'node n2:remote', 'property o: a=b', 'property a=b', 'xml <tag id="t"/>'].map((one) =>
    idOf(parse(one)),
  );
  expect(ids).toEqual(['n1', 'n2', 'o', 'property', 't']);
});

test('options that are only set leave the others alone', () => {
  const original = 'property o: \\\n a=1 \\\n b=2\nprimitive p Dummy\n';
  expect(edit(original, original.replace('b=2', 'b=3 c=4'))).toEqual({ text: 'property o: b=3 c=4', replaces: [] });
  expect(edit(original, original.replace('b=2', ''))?.replaces).toEqual(['o']);
});

test('a new name is followed, but not by a host of that name', () => {
  const text = 'primitive a Dummy\norder o Mandatory: a:promote ab\nlocation l ab 1: a';
  expect(renamed(text, 'a', 'z')).toBe('primitive z Dummy\norder o Mandatory: z:promote ab\nlocation l ab 1: a');
});

test('prompts and commands around pasted statements go', () => {
  const guide = [
    '# crm configure',
    'sudo crm configure',
    'crm(live)configure# primitive a Dummy',
    'root@n1:~# crm configure group g a',
    '# why',
    'commit',
    '',
  ];
  expect(pasted(guide.join('\r\n'))).toBe('primitive a Dummy\ngroup g a\n# why\n');
  const remarks =
    'primitive a Dummy params fake="x # y" \\  # first\n  op monitor # then\nlocation l a rule 1: #uname eq b';
  expect(pasted(remarks)).toBe(remarks.replace('  # first', '').replace(' # then', ''));
});

test('secrets are not kept', () => {
  const text = 'primitive p stonith:x params passwd="a b" community=c login=d password="******"';
  expect(withoutSecrets(text)).toContain('passwd="??????" community="??????" login=d password="******"');
  expect(written({ proposals: [{ change: 'configure', text, replaces: [] }], since: null, settled: [] })).not.toContain(
    'a b',
  );
});

test('a constraint is a sentence that says the same again, or else stays text', () => {
  const described = (text: string) => {
    const sentence = sentenceOf(parse(text));
    if (sentence) expect(sentenceOf(wordsOf(sentence))).toEqual(sentence);
    return sentence && inWords(sentence);
  };
  shown.flatMap(statements).forEach(({ words }) => described(print(words)));
  expect(described('location l a -inf: n1')).toBe('a never runs on n1.');
  expect(described('location l a rule -inf: not_defined pingd or pingd number:lte 0')).toBe(
    'a never runs on hosts where pingd is not set or pingd is at most 0.',
  );
  expect(described('colocation c inf: a b:Promoted')).toBe('a runs only where the promoted b runs.');
  expect(described('colocation c -inf: _rsc_set_ a b')).toBe('a and b never run together.');
  expect(described('colocation c inf: a b c')).toBe('a, b and c run together.');
  expect(described('colocation c 1000000: a b node-attribute=site')).toBe(
    'a runs only where b runs (on any host with the same site).',
  );
  expect(described('location l a rule $role=Master -inf: date lt 2020-01-01')).toBe(
    'The promoted a never runs on hosts where the date is before 2020-01-01.',
  );
  expect(described('location l a 0: n1')).toBe('a has no preference for n1.');
  expect(described('order o Serialize: a b')).toBe('Never at the same time: start a and start b.');
  expect(described('order o a:promote b:start')).toBe('First promote a, then start b (mandatory).');
  for (const text of [
    'order o ( a b ) c',
    'location l /a.*/ 1: n1',
    'location l a rule date spec hours=9',
    'location l a rule defined x rule defined y',
  ])
    expect(described(text)).toBeNull();
});

test('a rule of a resource with itself is found, unless the roles or actions differ', () => {
  const repeated = (text: string) => {
    const sentence = sentenceOf(parse(text));
    return sentence && repeatedMember(sentence);
  };
  for (const text of ['colocation c -inf: a a', 'colocation c inf: a b a', 'order o a a:start'])
    expect(repeated(text)).toBe('a');
  for (const text of [
    'colocation c inf: a b',
    'colocation c inf: ? ?',
    'colocation c 5: a a:Promoted',
    'order o a:start a:promote',
  ])
    expect(repeated(text)).toBeUndefined();
});
