<script lang="ts">
  import Form from '../admin/Form.svelte';
  import Options from '../admin/Options.svelte';
  import { savedConfiguration } from '../api/backups';
  import { cluster } from '../cluster.svelte';
  import { download } from '../download';
  import type { Backup } from '../model/backups';
  import { clock } from '../model/format';

  /** Saves a part of a backup of the configuration as a file. The cluster is not changed. */
  let { target, backup, close }: { target: string; backup: Backup; close: () => void } = $props();
  const PARTS = {
    rules: { name: 'Rules', about: 'The tags and constraints that the VMs of this cluster lack', file: 'rules.crm' },
    site: { name: 'Site file', about: 'To adapt to the hosts of this cluster', file: 'site.toml' },
    all: { name: 'Everything', about: 'To read. Its secrets are masked.', file: 'configuration.crm' },
  };
  let part = $state<keyof typeof PARTS>('rules');
  const title = $derived(`Configuration from ${clock(backup.time_ms, cluster.now)}`);

  async function submit(): Promise<void> {
    const { file } = PARTS[part];
    const { text } = await savedConfiguration(target, backup.id, part);
    if (!text.trim()) throw new Error('The backup has no tags or constraints that the VMs of this cluster lack.');
    download(file, 'text/plain', text);
    close();
  }
</script>

<Form {title} verb="Download" errors={{}} {submit} cancel={close}>
  <Options label="Part" bind:value={part} among={['rules', 'site', 'all']} texts={PARTS} />
</Form>
