/** The host whose failure the Overview simulates. */
class Assumed {
  /** Chosen by a click or a key. */
  chosen = $state<string | null>(null);
  /** Under the pointer. */
  pointed = $state<string | null>(null);
  host = $derived(this.pointed ?? this.chosen);

  toggle(host: string): void {
    this.chosen = this.chosen === host ? null : host;
    this.pointed = null;
  }

  clear(): void {
    this.chosen = this.pointed = null;
  }
}

export const assumed = new Assumed();
