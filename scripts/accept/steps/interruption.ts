/** Handles Ctrl-C and other interrupts: the first one starts the clean-up, and only the third one ends that too. */
export class Interruption {
  /** Whether there may be something to clean up; before that, an interruption ends the program at once. */
  hasBegun = false;
  readonly #run = new AbortController();
  readonly #cleanUp = new AbortController();
  /** Ends the steps. */
  readonly ofRun = this.#run.signal;
  /** Ends the clean-up. */
  readonly ofCleanUp = this.#cleanUp.signal;
  #times = 0;
  #last = -Infinity;

  constructor(say: (line: string) => void) {
    const interrupted = (): void => {
      if (!this.hasBegun) {
        say("\ninterrupted: nothing was created");
        process.exit(1);
      }
      // The terminal signals both make and this process, and make forwards its signal.
      const isEcho = performance.now() - this.#last < 1000;
      this.#last = performance.now();
      if (isEcho) return;
      this.#times += 1;
      if (this.#times === 1) {
        say("\ninterrupted: ending the running step, then removing everything. That takes minutes");
        this.#run.abort(new Error("interrupted"));
      } else if (this.#times === 2) {
        say(
          "the clean-up continues. Another interrupt ends it, and leaves resources that cost money",
        );
      } else {
        this.#cleanUp.abort(new Error("the clean-up was interrupted"));
      }
    };
    for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(name, interrupted);
  }
}
