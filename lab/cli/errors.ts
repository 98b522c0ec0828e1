/** Errors that the lab's command line treats specially. */

/** An error whose message has already been printed. */
export class AlreadyReportedError extends Error {}
