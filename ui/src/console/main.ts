/** The consoles of one VM. They have their own document, because terminals need styles that the other pages forbid. */
import '@xterm/xterm/css/xterm.css';
import './console.css';

import RFB from '@novnc/novnc';
import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';

import { strokes, type Layout } from './layouts';

type Kind = 'serial' | 'screen';

const RETRY_MS = 2000;
const PREVIEW_RETRY_MS = 30_000;
const LOG_TIMEOUT_MS = 4000;
/** The close code of a connection whose reason is a message for the user. */
const REFUSED = 4000;

const asked = new URLSearchParams(location.search);
const machine = asked.get('machine') ?? '';
/** A preview shows only the screen, and takes no input. */
const isPreview = asked.has('preview');
let kind: Kind = asked.get('kind') === 'screen' ? 'screen' : 'serial';

const by = <T extends HTMLElement>(id: string): T => document.getElementById(id) as T;
const [place, statusLine, keys, dialog] = [
  by('place'),
  by('status'),
  by<HTMLSelectElement>('keys'),
  by<HTMLDialogElement>('dialog'),
];
const [text, layout] = [by<HTMLTextAreaElement>('text'), by<HTMLSelectElement>('layout')];

let socket: WebSocket | null = null;
let retry: ReturnType<typeof setTimeout> | undefined;
let terminal: Terminal | null = null;
let screen: RFB | null = null;
const fit = new FitAddon();

const FUNCTIONS = Array.from({ length: 12 }, (_, at) => `F${at + 1}`);
const COMBINATIONS: Record<string, string[]> = {
  'Ctrl Alt Del': ['ControlLeft', 'AltLeft', 'Delete'],
  Esc: ['Escape'],
  Tab: ['Tab'],
  'Shift Tab': ['ShiftLeft', 'Tab'],
  ...Object.fromEntries(FUNCTIONS.map((one) => [`Alt ${one}`, ['AltLeft', one]])),
  ...Object.fromEntries(FUNCTIONS.map((one) => [`Ctrl Alt ${one}`, ['ControlLeft', 'AltLeft', one]])),
};

function press(codes: readonly string[]): void {
  for (const code of codes) screen?.sendKey(0, code, true);
  for (const code of [...codes].reverse()) screen?.sendKey(0, code, false);
}

function show(): void {
  document.title = `${machine} – console`;
  by('name').textContent = machine;
  for (const one of ['serial', 'screen']) by(one).setAttribute('aria-pressed', String(one === kind));
  by('keys-label').hidden = by('layout-label').hidden = kind !== 'screen';
  const own = `?${new URLSearchParams({ machine, kind })}`;
  by<HTMLAnchorElement>('full').href = own;
  if (!isPreview) history.replaceState(null, '', own);
}

function ended(event: CloseEvent): void {
  const why = event.code === REFUSED ? event.reason : '';
  const at = new Date().toLocaleTimeString([], { hour12: false });
  // Keep the last lines: they often show the cause.
  statusLine.textContent = isPreview ? `${why || 'Disconnected'}.` : `${why || 'Disconnected'} (${at}). Reconnecting…`;
  place.classList.add('old');
  retry = setTimeout(connect, isPreview ? PREVIEW_RETRY_MS : RETRY_MS);
}

function connect(): void {
  clearTimeout(retry);
  const scheme = location.protocol === 'https:' ? 'wss:' : 'ws:';
  const path = `/api/v1/resources/${encodeURIComponent(machine)}/console/${kind}`;
  const opened = new WebSocket(`${scheme}//${location.host}${path}`, []);
  opened.binaryType = 'arraybuffer';
  socket = opened;
  opened.addEventListener('close', (event) => {
    if (socket === opened) ended(event);
  });
  const isThere = (): void => {
    statusLine.textContent = '';
    place.classList.remove('old');
  };
  if (kind === 'serial') {
    opened.addEventListener('open', () => {
      statusLine.textContent = 'Connected. Press Enter for a prompt.';
    });
    opened.addEventListener('message', ({ data }) => {
      isThere();
      terminal?.write(new Uint8Array(data as ArrayBuffer));
    });
    return;
  }
  const fresh = new RFB(place, opened, { shared: true });
  fresh.scaleViewport = true;
  fresh.viewOnly = isPreview;
  fresh.background = 'transparent';
  fresh.addEventListener('connect', () => {
    isThere();
    // The screen of the connection that ended.
    for (const old of [...place.children].slice(0, -1)) old.remove();
    if (!isPreview) fresh.focus();
  });
  screen = fresh;
}

function begin(chosen: Kind): void {
  clearTimeout(retry);
  kind = chosen;
  const old = socket;
  socket = null;
  old?.close();
  terminal?.dispose();
  terminal = screen = null;
  place.replaceChildren();
  statusLine.textContent = 'Connecting…';
  show();
  if (kind === 'serial') {
    terminal = new Terminal({
      fontFamily: 'Atkinson Hyperlegible Mono, monospace',
      fontSize: 14,
      convertEol: true,
      scrollback: 5000,
    });
    terminal.loadAddon(fit);
    terminal.open(place);
    fit.fit();
    terminal.onData((data) => {
      if (socket?.readyState === WebSocket.OPEN) socket.send(new TextEncoder().encode(data));
    });
    terminal.focus();
    void replay(terminal);
  } else connect();
}

/** Shows the end of the serial log, if there is one, and then connects. The server has removed its control sequences. */
async function replay(own: Terminal): Promise<void> {
  const path = `/api/v1/resources/${encodeURIComponent(machine)}/serial-log`;
  const log = await fetch(path, { signal: AbortSignal.timeout(LOG_TIMEOUT_MS) })
    .then((response) => response.json() as Promise<{ text?: string | null }>)
    .catch(() => null);
  if (terminal !== own) return;
  own.write(log?.text ?? '');
  connect();
}

function send(): void {
  if (kind === 'serial') {
    // A terminal's Enter is a carriage return.
    terminal?.input(text.value.replaceAll(/\r?\n/g, '\r'));
  } else {
    const typed = strokes(text.value, layout.value as Layout);
    if (typed.missing.length) {
      by('cannot').textContent = `This keyboard has no ${typed.missing.join(' ')}`;
      return;
    }
    for (const one of typed.strokes) press([...one.held, one.code]);
  }
  dialog.close();
}

for (const name of Object.keys(COMBINATIONS)) keys.add(new Option(name, name));
keys.addEventListener('change', () => {
  press(COMBINATIONS[keys.value] ?? []);
  keys.value = '';
  screen?.focus();
});
// In a closed list an arrow key or a letter would choose at once, and the first choice is Ctrl Alt Del.
keys.addEventListener('keydown', (event) => {
  if (!['Tab', 'Enter', 'Escape', ' '].includes(event.key) && !event.altKey) event.preventDefault();
});
/** The guest gets every key but this one, so that the keyboard can leave. */
function leave(event: KeyboardEvent): void {
  if (event.key !== 'Tab' || !event.shiftKey) return;
  event.stopPropagation();
  for (const code of ['ShiftLeft', 'ShiftRight']) screen?.sendKey(0, code, false);
}
place.addEventListener('keydown', leave, { capture: true });
by('serial').addEventListener('click', () => begin('serial'));
by('screen').addEventListener('click', () => begin('screen'));
by('type').addEventListener('click', () => {
  text.value = by('cannot').textContent = '';
  dialog.showModal();
});
by('send').addEventListener('click', send);
dialog.addEventListener('close', () => (text.value = ''));
addEventListener('resize', () => terminal && fit.fit());
document.body.classList.toggle('preview', isPreview);
by('full').hidden = window.top === window;
// Duplicates the theme code of the other pages, since a shared module would be one more file to load.
const prefersDark = matchMedia('(prefers-color-scheme: dark)');
function turnTheme(): void {
  document.documentElement.dataset['theme'] =
    localStorage.getItem('hafen-theme') ?? (prefersDark.matches ? 'dark' : 'light');
}
prefersDark.addEventListener('change', turnTheme);
addEventListener('storage', turnTheme);
turnTheme();
// The terminal measures its font once: with a fallback font, the last columns would be cut off.
await document.fonts.load('14px "Atkinson Hyperlegible Mono"').catch(() => undefined);
begin(kind);
