/** Tests the text of a caught value. */

import { errorMessage } from "../../../components/contract/util/errorMessage.ts";

test("a failed connection to a host with several addresses names each attempt", () => {
  const attempts = ["connect ECONNREFUSED ::1:443", "connect ETIMEDOUT 192.0.2.7:443"];
  const errors = attempts.map((each) => new Error(each));
  expect(errorMessage(new AggregateError(errors))).toBe(attempts.join("; "));
  expect(errorMessage(new AggregateError(errors, "its own words"))).toBe("its own words");
});
