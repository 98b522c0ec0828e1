/** Whether a test also runs with its further seeds and sizes, as in `make test-repetitions`. */
export const allRepetitions = process.env["ALL_REPETITIONS"] === "1";

/** The options of a test that only repeats another one, with another size or version. */
export const repetition = { skip: !allRepetitions && "in make test-repetitions" };
