<script lang="ts">
  import Form from '../admin/Form.svelte';
  import Options from '../admin/Options.svelte';
  import { changes } from '../api/backups';
  import { confirmForm } from './change';

  let { target, close }: { target: string; close: () => void } = $props();
  const DEPTHS = {
    structure: { name: 'Structure', about: 'Checks that each backup has all its parts.' },
    data: { name: 'All data', about: 'Also downloads everything, and checks its hashes.' },
  };
  let depth = $state<keyof typeof DEPTHS>('structure');

  const submit = () =>
    confirmForm(
      { title: `Verify ${target}`, verb: 'Verify', onaccepted: close },
      changes.verify(target, depth === 'data'),
    );
</script>

<Form title="Verify {target}" verb="Verify…" errors={{}} {submit} cancel={close}>
  <Options label="Check" bind:value={depth} among={['structure', 'data']} texts={DEPTHS} />
</Form>
