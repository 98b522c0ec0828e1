/** V8's settings for the commands that replay a log beside etcd. */

/** By default the heap may grow to four times what is in use before garbage is collected. */
export const replayFlags: readonly string[] = ["--optimize-for-size"];
