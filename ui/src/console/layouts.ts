/** Maps text to keys of the guest's keyboard, since a graphical console takes keys and not characters. */

/** The keys of a PC's keyboard, row by row, by their names in `KeyboardEvent.code`. */
const KEYS = [
  ...['Backquote', ...[...'1234567890'].map((one) => `Digit${one}`), 'Minus', 'Equal'],
  ...[...[...'QWERTYUIOP'].map((one) => `Key${one}`), 'BracketLeft', 'BracketRight', 'Backslash'],
  ...[...[...'ASDFGHJKL'].map((one) => `Key${one}`), 'Semicolon', 'Quote'],
  ...[...[...'ZXCVBNM'].map((one) => `Key${one}`), 'Comma', 'Period', 'Slash', 'IntlBackslash'],
];

/** The characters of the keys alone, with Shift and with AltGr. A space stands for none, or for a dead key. */
const LAYOUTS = {
  us: ["`1234567890-=qwertyuiop[]\\asdfghjkl;'zxcvbnm,./ ", '~!@#$%^&*()_+QWERTYUIOP{}|ASDFGHJKL:"ZXCVBNM<>? ', ''],
  de: [
    ' 1234567890ß qwertzuiopü+#asdfghjklöäyxcvbnm,.-<',
    '°!"§$%&/()=? QWERTZUIOPÜ*\'ASDFGHJKLÖÄYXCVBNM;:_>',
    '  ²³   {[]}\\ @ €        ~                      |',
  ],
  fr: [
    '²&é"\'(-è_çà)=azertyuiop $*qsdfghjklmùwxcvbn,;:!<',
    ' 1234567890°+AZERTYUIOP £µQSDFGHJKLM%WXCVBN?./§>',
    '   #{[| \\^@]}  €                                ',
  ],
} as const;

export type Layout = keyof typeof LAYOUTS;

export interface Stroke {
  code: string;
  /** Keys that are held meanwhile. */
  held: string[];
}

const HELD = [[], ['ShiftLeft'], ['AltRight']] as const;
const OTHERS: Record<string, string> = { ' ': 'Space', '\n': 'Enter', '\t': 'Tab' };

/** The keys for a text, or the characters that this keyboard does not have. */
export function strokes(text: string, layout: Layout): { strokes: Stroke[]; missing: string[] } {
  const all: Stroke[] = [];
  const missing = new Set<string>();
  for (const one of text.replaceAll('\r\n', '\n')) {
    const other = OTHERS[one];
    const level = LAYOUTS[layout].findIndex((keys) => [...keys].includes(one));
    const code = other ?? KEYS[[...(LAYOUTS[layout][level] ?? '')].indexOf(one)];
    if (code) all.push({ code, held: other ? [] : [...(HELD[level] ?? [])] });
    else missing.add(one);
  }
  return { strokes: all, missing: [...missing] };
}
