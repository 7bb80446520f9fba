/** The forms that add, change and remove the disks, network cards, CD drives and TPM of a VM. */
import {
  cardOf,
  given,
  imagesOf,
  macError,
  newCard,
  newDiskError,
  optional,
  pathError,
  poolList,
  roomError,
  vlanError,
  type Choices,
} from './choices';
import { errorsOf, type Errors } from './fields';
import { parseMib } from './sizes';
import type { Schemas, VmRequest } from './types';

export type Devices = Schemas['Devices'];
type Drive = Schemas['Drive'];
type Card = Schemas['Card'];
export type DriveKind = 'disk' | 'cd';

export type DeviceEdit =
  | { do: 'add-disk' | 'import-disk' | 'add-cd' | 'add-card' }
  | { do: 'set-drive' | 'remove-drive'; kind: DriveKind; drive: Drive }
  | { do: 'insert' | 'eject'; drive: Drive }
  | { do: 'move-disk'; disk: Drive }
  | { do: 'set-card' | 'remove-card'; card: Card }
  | { do: 'set-tpm'; hasTpm: boolean };

/** Returns the list under which an edit is shown. */
export function listOf(edit: DeviceEdit): DriveKind | 'card' | 'tpm' {
  if (edit.do === 'set-tpm') return 'tpm';
  if ('kind' in edit) return edit.kind;
  if (edit.do === 'add-disk' || edit.do === 'import-disk' || edit.do === 'move-disk') return 'disk';
  return edit.do === 'add-card' || 'card' in edit ? 'card' : 'cd';
}

export const cardName = ({ number, mac }: Card) => `network card ${number ?? mac}`;
export const driveName = (kind: DriveKind, { name }: Drive) => `${kind === 'cd' ? 'CD drive' : 'disk'} ${name}`;

/** Returns the heading of an edit's form, and the text of its button. */
export function wordsOf(edit: DeviceEdit): { title: string; verb: string } {
  if (edit.do === 'move-disk') return { title: `Move disk ${edit.disk.name}`, verb: 'Move' };
  if (edit.do === 'set-tpm')
    return edit.hasTpm ? { title: 'Add TPM', verb: 'Add' } : { title: 'Remove TPM', verb: 'Remove' };
  if ('kind' in edit || 'card' in edit) {
    const name = 'card' in edit ? cardName(edit.card) : driveName(edit.kind, edit.drive);
    const isSet = edit.do === 'set-drive' || edit.do === 'set-card';
    return isSet ? { title: `Edit ${name}`, verb: 'Apply' } : { title: `Remove ${name}`, verb: 'Remove' };
  }
  if ('drive' in edit) {
    const { name } = edit.drive;
    if (edit.do === 'eject') return { title: `Eject the CD from ${name}`, verb: 'Eject' };
    return { title: `Insert a CD into ${name}`, verb: 'Insert' };
  }
  if (edit.do === 'import-disk') return { title: 'Import disk', verb: 'Import' };
  const what = { 'add-disk': 'disk', 'add-cd': 'CD drive', 'add-card': 'network card' }[edit.do];
  return { title: `Add ${what}`, verb: 'Add' };
}

const PENDING: Record<string, string> = { add: 'Added', change: 'Changed', remove: 'Removed' };

export const pendingText = (pending: string) => `${PENDING[pending] ?? 'Changed'} at the next start`;

export const hasPending = ({ disks, cds, cards }: Devices) => [...disks, ...cds, ...cards].some((one) => one.pending);

/** Describes how a drive is attached. */
export function driveText(kind: DriveKind, drive: Drive): string {
  const ofDisk = [drive.format, drive.discard && 'discard', drive.read_only && 'read-only'];
  return [drive.bus, ...(kind === 'disk' ? ofDisk : []), drive.boot_order && `boot order ${drive.boot_order}`]
    .filter(Boolean)
    .join(', ');
}

/** Whether a form needs the cluster's pools, images or bridges. */
export const needsChoices = (edit: DeviceEdit) =>
  edit.do === 'set-tpm' ? edit.hasTpm : !['remove-drive', 'remove-card', 'eject', 'set-drive'].includes(edit.do);

/** Returns the pools that a disk can move to. */
export const otherPools = ({ pool }: Drive, choices: Choices) =>
  Object.fromEntries(Object.entries(poolList(choices)).filter(([name]) => name !== pool));

/** Returns a form with the present values of its device. */
export function formOf(edit: DeviceEdit) {
  const drive = 'drive' in edit ? edit.drive : undefined;
  const card = 'card' in edit ? edit.card : undefined;
  return {
    size: edit.do === 'add-disk' ? '20G' : '',
    /** Empty for the place of the VM's first disk. */
    pool: '',
    format: '',
    bus: drive?.bus ?? '',
    discard: drive?.discard ?? false,
    bootOrder: String(drive?.boot_order ?? ''),
    isThin: false,
    /** An existing disk, a file to import, or an ISO that is no image. */
    path: '',
    host: '',
    /** Whether an imported disk is a copy of one of the cluster's images. */
    isFromImage: false,
    /** `null` until the user chooses, and empty for no CD. */
    image: null as string | null,
    isForced: false,
    deletes: false,
    card: {
      ...newCard(),
      bridge: card?.bridge ?? '',
      vlan: String(card?.vlan ?? ''),
      model: card?.model ?? '',
      mac: card?.mac ?? '',
    },
    isLinkUp: card?.link_up ?? true,
  };
}

export type DeviceForm = ReturnType<typeof formOf>;

/** Returns the chosen image. By default it is the first that the drive does not hold already. */
export function imageOf(edit: DeviceEdit, form: DeviceForm, choices: Choices | undefined) {
  const all = choices ? imagesOf(choices, edit.do === 'import-disk' ? 'disk' : 'iso') : [];
  if (form.image !== null) return all.find(({ name }) => name === form.image);
  return all.find(({ name }) => !('drive' in edit) || name !== edit.drive.image) ?? all[0];
}

/** `usualPool` is the pool of the VM's first disk. */
export function deviceErrors(edit: DeviceEdit, form: DeviceForm, choices: Choices | undefined, usualPool = ''): Errors {
  const isCopy = edit.do === 'import-disk';
  const image = isCopy && form.isFromImage ? imageOf(edit, form, choices) : undefined;
  const hasSize = isCopy ? !!form.size.trim() : edit.do === 'add-disk' && !form.path.trim();
  const room = choices && !form.isThin ? roomError(choices, form.pool || usualPool, parseMib(form.size) ?? 0) : '';
  return errorsOf({
    size: hasSize && (newDiskError(form.size, image) || room),
    path: !form.isFromImage && optional(form.path, pathError),
    bootOrder: !/^([1-9]\d{0,3})?$/.test(form.bootOrder.trim()) && 'Enter a number from 1, or none.',
    vlan: vlanError(form.card.vlan),
    mac: macError(form.card.mac),
  });
}

/** Returns a value if it differs from the old one, so that what the user has not touched stays as it is. */
const changed = <T>(now: T, old: unknown) => (now === old ? null : now);

function changeOf(vm: string, edit: DeviceEdit, form: DeviceForm): VmRequest | null {
  if ('kind' in edit) {
    const { kind, drive } = edit;
    if (edit.do === 'remove-drive')
      return { change: 'remove-drive', vm, kind, drive: drive.name, deletes: form.deletes };
    const settings = {
      bus: changed(form.bus, drive.bus),
      discard: changed(form.discard, drive.discard),
      boot_order: changed(Number(form.bootOrder), drive.boot_order ?? 0),
    };
    const isSame = Object.values(settings).every((value) => value === null);
    return isSame ? null : { change: 'set-drive', vm, kind, drive: drive.name, ...settings };
  }
  if (!('card' in edit)) return null;
  const old = edit.card;
  const card = old.mac ?? String(old.number);
  if (edit.do === 'remove-card') return { change: 'remove-card', vm, card };
  const settings = {
    bridge: changed(given(form.card.bridge), old.bridge),
    vlan: changed(Number(form.card.vlan), old.vlan ?? 0),
    model: changed(given(form.card.model), old.model),
    mac: changed(given(form.card.mac.toLowerCase()), old.mac),
    link_up: changed(form.isLinkUp, old.link_up),
  };
  return Object.values(settings).every((value) => value === null)
    ? null
    : { change: 'set-card', vm, card, ...settings };
}

/** Returns the request of a form without errors. `null` while it lacks a choice, or changes nothing. */
export function requestOf(vm: string, edit: DeviceEdit, form: DeviceForm, choices?: Choices): VmRequest | null {
  if (edit.do === 'move-disk')
    return form.pool ? { change: 'move-disk', vm, drive: edit.disk.name, pool: form.pool } : null;
  if (edit.do === 'set-tpm')
    return { change: 'set-tpm', vm, has_tpm: edit.hasTpm, pool: given(form.pool), state: given(form.path) };
  if ('kind' in edit || 'card' in edit) return changeOf(vm, edit, form);
  const [path, image] = [given(form.path), imageOf(edit, form, choices)?.name ?? null];
  if ('drive' in edit) {
    const medium = edit.do === 'insert' ? (path ?? image) : null;
    if (edit.do === 'insert' && !medium) return null;
    return { change: 'set-medium', vm, drive: edit.drive.name, medium, is_forced: form.isForced };
  }
  if (!choices) return null;
  if (edit.do === 'add-cd') return { change: 'add-cd', vm, medium: path ?? image, bus: given(form.bus) };
  if (edit.do === 'add-card') {
    const card = cardOf(form.card, choices);
    return card.bridge ? { change: 'add-card', vm, card } : null;
  }
  const options = { format: given(form.format), bus: given(form.bus) };
  const disk = { size: given(form.size), pool: given(form.pool), ...options };
  const common = { vm, is_thin: form.isThin };
  if (edit.do === 'add-disk' && path) return { change: 'add-disk', vm, is_thin: false, disk: { path, ...options } };
  if (edit.do === 'add-disk') return { change: 'add-disk', ...common, disk };
  if (form.isFromImage) return image ? { change: 'add-disk', ...common, disk: { ...disk, image } } : null;
  return path ? { change: 'import-disk', ...common, host: given(form.host), path, ...disk } : null;
}

/** Returns the text for a form without errors that has no request. */
export function idleText(edit: DeviceEdit, form: DeviceForm): string {
  if (edit.do === 'set-drive' || edit.do === 'set-card') return 'Nothing is changed yet.';
  if (edit.do === 'move-disk') return 'Choose a pool.';
  if (edit.do === 'import-disk') return form.isFromImage ? 'Choose an image.' : 'Choose a file.';
  return edit.do === 'add-card' ? 'Enter a bridge.' : 'Choose an ISO.';
}
