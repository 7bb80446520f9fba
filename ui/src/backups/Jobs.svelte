<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { ago } from '../model/backupAge';
  import { JOB_KINDS, jobState, type Job } from '../model/backups';
  import { clock } from '../model/format';
  import Coded from '../parts/Coded.svelte';
  import State from '../parts/State.svelte';

  /** The last result and the next run of each job. `namesVms`: the jobs are not those of one VM. */
  let { jobs, namesVms = false }: { jobs: readonly Job[]; namesVms?: boolean } = $props();
</script>

<table class="data stacked">
  <thead><tr><th>Job</th><th>State</th><th>Target</th><th>Last success</th><th>Next run</th></tr></thead>
  <tbody>
    {#each jobs as job, at (at)}
      <tr>
        <th scope="row">{JOB_KINDS[job.kind] ?? job.kind}{namesVms && job.vm ? ` of ${job.vm}` : ''}</th>
        <td class="wraps">
          <State {...jobState(job)} />
          {#if job.failure}<p class="red"><Coded text={cluster.sentence(job.failure)} /></p>{/if}
        </td>
        <td data-label="Target">{job.target}</td>
        <td data-label="Last success">{ago(job.last_good_ms, cluster.now)}</td>
        <td data-label="Next run">{job.next_ms ? clock(job.next_ms, cluster.now) : 'None'}</td>
      </tr>
    {/each}
  </tbody>
</table>
