/** The cluster's tasks. They arrive with the live stream, so a page sends no requests to keep them current. */
import { request } from './http';
import { merged, type TaskUpdate } from './model/task';
import type { TaskView } from './model/types';

export type { TaskView };

const path = (id: string) => `tasks/${encodeURIComponent(id)}`;

class Tasks {
  /** The open and the recent tasks, newest first, without their logs. */
  all = $state.raw<TaskView[]>([]);
  isDrawerOpen = $state(false);
  /** The task whose log the drawer shows. */
  selected = $state<string | null>(null);
  open = $derived(this.all.filter((task) => !task.is_ended));

  /** Returns the open tasks of a VM or host. */
  about(name: string): TaskView[] {
    return this.open.filter((task) => task.resources.includes(name) || task.hosts.includes(name));
  }

  get(id: string): TaskView | undefined {
    return this.all.find((task) => task.id === id);
  }

  /** Fetches a task with its log. */
  load(id: string): Promise<TaskView> {
    return request('GET', `/api/v2/${path(id)}`);
  }

  async cancel(id: string): Promise<void> {
    await request('POST', `/api/v2/${path(id)}/cancel`, {});
  }

  async resume(id: string): Promise<void> {
    await request('POST', `/api/v2/${path(id)}/resume`, {});
  }

  /** Opens the drawer at a task. */
  show(id: string): void {
    this.selected = id;
    this.isDrawerOpen = true;
  }

  receive(update: TaskUpdate): void {
    this.all = merged(this.all, update);
  }

  clear(): void {
    this.all = [];
    this.selected = null;
    this.isDrawerOpen = false;
  }
}

export const tasks = new Tasks();
