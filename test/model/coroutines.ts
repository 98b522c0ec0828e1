/**
 * The agent's own functions, run by the model's clock. jest compiles async functions to generators
 * here (jest.config.js), and what such a function returns is a coroutine in place of a promise:
 * between any two of its effects the world may move on, or the process may die.
 */

import { Violation } from "./ledger.ts";
import type { Agent, Decision } from "./gather.ts";
import type { Steps } from "./store.ts";

/** An async function that was called. */
class Coroutine {
  readonly body: Generator<unknown, unknown, unknown>;

  constructor(body: Generator<unknown, unknown, unknown>) {
    this.body = body;
  }

  /** Like a promise's `catch`. */
  catch(handle: (error: unknown) => unknown): Coroutine {
    const steps = settled(this);
    return new Coroutine(
      (function* () {
        try {
          return yield new Wait(steps);
        } catch (error) {
          return handle(error);
        }
      })(),
    );
  }
}

/** Steps of the model that an async function waits for. */
class Wait {
  readonly steps: Steps<unknown>;

  constructor(steps: Steps<unknown>) {
    this.steps = steps;
  }
}

type Body = (...args: unknown[]) => Generator<unknown, unknown, unknown>;

/** What the compiler makes of an async function. The name is the compiler's. */
export function _(body: Body) {
  return function (this: unknown, ...args: unknown[]): Coroutine {
    return new Coroutine(body.apply(this, args));
  };
}

function* settled(value: unknown): Steps<unknown> {
  if (value instanceof Wait) {
    return yield* value.steps;
  }
  if (!(value instanceof Coroutine)) {
    if (value instanceof Promise) {
      throw new TypeError("real promises are not supported here");
    }
    return value;
  }
  const { body } = value;
  let next = body.next();
  while (next.done !== true) {
    let answer: unknown;
    try {
      answer = yield* settled(next.value);
    } catch (error) {
      // The agent must not catch a violation.
      if (error instanceof Violation) {
        throw error;
      }
      next = body.throw(error);
      continue;
    }
    next = body.next(answer);
  }
  return yield* settled(next.value);
}

/** Waits, in an async function, until the model has run these steps. */
export function gone<T>(steps: Steps<T>): Promise<T> {
  return new Wait(steps) as unknown as Promise<T>;
}

function* settleAll(values: readonly unknown[]): Steps<unknown[]> {
  const results: unknown[] = [];
  for (const value of values) results.push(yield* settled(value));
  return results;
}

// The native `Promise.all` cannot wait for coroutines. This one runs them one after another.
const awaitAllPromises = Promise.all.bind(Promise);
Promise.all = (values: Iterable<unknown>) => {
  const all = [...values];
  return all.some((each) => each instanceof Coroutine)
    ? gone(settleAll(all))
    : awaitAllPromises(all);
};

// Coroutines run only when they are awaited, so there is none in the background to wait for.
const settleAllPromises = Promise.allSettled.bind(Promise);
Promise.allSettled = (values: Iterable<unknown>) => {
  const all = [...values];
  return all.some((each) => each instanceof Coroutine) ? done([]) : settleAllPromises(all);
};

/** The result of an async function that has nothing to wait for. */
export function done<T>(value: T): Promise<T> {
  const body = (function* () {
    return value;
  })();
  return new Coroutine(body) as unknown as Promise<T>;
}

/** A point at which others may go on, or this process may end. */
export function pause(before: string): Promise<void> {
  return gone(
    (function* () {
      yield before;
    })(),
  );
}

/** The acting agent and its context. */
interface Acting extends Agent {
  /** Undefined while the agent gathers facts. */
  readonly decision: Decision | undefined;
}

let now: Acting | undefined;

/** The agent whose code is running: the real functions do not take a machine. */
export function acting(): Acting {
  if (now === undefined) {
    throw new Error("no program is running");
  }
  return now;
}

/** The decision that the acting agent carries out. */
export function getDecision(): Decision {
  const { decision } = acting();
  if (decision === undefined) throw new TypeError("nothing has been decided yet");
  return decision;
}

/** Lets an agent do something. */
export function* perform<T>(
  agent: Agent,
  decision: Decision | undefined,
  action: () => Promise<T>,
): Steps<T> {
  const self = { ...agent, decision };
  now = self;
  const steps = settled(action());
  for (;;) {
    now = self;
    const { done, value } = steps.next();
    if (done === true) {
      return value as T;
    }
    yield value;
  }
}
