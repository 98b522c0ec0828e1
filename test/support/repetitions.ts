/** Whether a test also runs with its further seeds and sizes, as in `make test-repetitions`. */
export const allRepetitions = process.env["ALL_REPETITIONS"] === "1";

/**
 * The options of a slow test that runs in `make test-release`, and not in `make test`. Do not use
 * them on the only test of a rule that guards a secret or data.
 */
export const beforeRelease = { skip: !allRepetitions && "in make test-repetitions" };
