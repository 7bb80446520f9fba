/** Loads the targets, schedules and results of backups, and keeps them current. No repository is read for that. */
import { backupOverview } from '../api/backups';
import { asked } from '../asked.svelte';
import { cluster } from '../cluster.svelte';
import type { Schemas, View } from '../model/types';
import { tasks } from '../tasks.svelte';

const REFRESH_MS = 15_000;

export function followBackups(view: () => View) {
  const request = asked(
    () => [view().about.version, tasks.open.length, Math.floor(cluster.now / REFRESH_MS)],
    backupOverview,
  );
  /** The last answer outlasts a failed refresh, so that an open form keeps its input. */
  let overview = $state.raw<Schemas['BackupOverview']>();
  $effect(() => {
    if (request.value) overview = request.value;
  });
  return {
    request,
    get overview() {
      return overview;
    },
  };
}
