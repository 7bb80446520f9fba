<script lang="ts" module>
  import board from '@phosphor-icons/core/bold/kanban-bold.svg?raw';
  import history from '@phosphor-icons/core/bold/clock-counter-clockwise-bold.svg?raw';
  import more from '@phosphor-icons/core/bold/dots-three-vertical-bold.svg?raw';
  import search from '@phosphor-icons/core/bold/magnifying-glass-bold.svg?raw';
  import sync from '@phosphor-icons/core/bold/arrows-clockwise-bold.svg?raw';
  import theme from '@phosphor-icons/core/bold/circle-half-bold.svg?raw';
  import user from '@phosphor-icons/core/bold/user-bold.svg?raw';
  import checks from '@phosphor-icons/core/bold/shield-check-bold.svg?raw';
  import config from '@phosphor-icons/core/bold/sliders-horizontal-bold.svg?raw';
  import plus from '@phosphor-icons/core/bold/plus-bold.svg?raw';
  import site from '@phosphor-icons/core/bold/hard-drives-bold.svg?raw';
  import up from '@phosphor-icons/core/bold/arrow-up-bold.svg?raw';
  import x from '@phosphor-icons/core/bold/x-bold.svg?raw';
  import alert from '@phosphor-icons/core/bold/bell-bold.svg?raw';
  import terminal from '@phosphor-icons/core/bold/terminal-window-bold.svg?raw';
  import down from '@phosphor-icons/core/bold/caret-down-bold.svg?raw';
  import download from '@phosphor-icons/core/bold/download-simple-bold.svg?raw';
  import edit from '@phosphor-icons/core/bold/pencil-simple-bold.svg?raw';
  import help from '@phosphor-icons/core/bold/question-bold.svg?raw';
  import host from '@phosphor-icons/core/bold/hard-drive-bold.svg?raw';
  import incident from '@phosphor-icons/core/bold/siren-bold.svg?raw';
  import key from '@phosphor-icons/core/bold/key-bold.svg?raw';
  import logOut from '@phosphor-icons/core/bold/sign-out-bold.svg?raw';
  import menu from '@phosphor-icons/core/bold/list-bold.svg?raw';
  import migrate from '@phosphor-icons/core/bold/arrows-left-right-bold.svg?raw';
  import overview from '@phosphor-icons/core/bold/squares-four-bold.svg?raw';
  import pause from '@phosphor-icons/core/bold/pause-bold.svg?raw';
  import play from '@phosphor-icons/core/bold/play-bold.svg?raw';
  import power from '@phosphor-icons/core/bold/power-bold.svg?raw';
  import reboot from '@phosphor-icons/core/bold/arrow-clockwise-bold.svg?raw';
  import right from '@phosphor-icons/core/bold/caret-right-bold.svg?raw';
  import tasks from '@phosphor-icons/core/bold/list-checks-bold.svg?raw';
  import trash from '@phosphor-icons/core/bold/trash-bold.svg?raw';
  import update from '@phosphor-icons/core/bold/arrow-circle-up-bold.svg?raw';
  import users from '@phosphor-icons/core/bold/users-bold.svg?raw';
  import vm from '@phosphor-icons/core/bold/monitor-bold.svg?raw';
  import warning from '@phosphor-icons/core/bold/warning-bold.svg?raw';
  import anchor from '@phosphor-icons/core/bold/anchor-bold.svg?raw';

  const ICONS = {
    alert,
    anchor,
    board,
    checks,
    config,
    console: terminal,
    down,
    download,
    edit,
    help,
    history,
    host,
    incident,
    key,
    logOut,
    menu,
    migrate,
    more,
    overview,
    pause,
    play,
    plus,
    power,
    reboot,
    right,
    search,
    site,
    sync,
    tasks,
    theme,
    trash,
    up,
    update,
    user,
    users,
    vm,
    warning,
    x,
  };
  export type IconName = keyof typeof ICONS;
</script>

<script lang="ts">
  let { name }: { name: IconName } = $props();
</script>

<span class="icon" aria-hidden="true">{@html ICONS[name]}</span>
