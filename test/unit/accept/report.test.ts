/** Tests the report of `etcd-cluster accept`. */

import { unhealthyDetectionSeconds } from "../../../components/contract/limits/balancerCheck.ts";
import { awsBehaviourQuestions, compareAnswerWithLab } from "../../../scripts/accept/questions.ts";
import {
  hasAcceptancePassed,
  renderJsonReport,
  renderMarkdownReport,
  type AcceptanceRunResult,
} from "../../../scripts/accept/report.ts";
import { formatDuration } from "../../../scripts/cli/terminal/table.ts";
import { acceptanceStepNames } from "../../../scripts/accept/stepList.ts";
import { redactReportText } from "../../../scripts/accept/redactReport.ts";

const passed: AcceptanceRunResult = {
  day: "2026-12-18",
  region: "eu-central-1",
  isAws: true,
  versions: { "etcd-cluster": "0.1.0", Pulumi: "3.259.0" },
  outcomes: Object.fromEntries(acceptanceStepNames.map((name) => [name, { seconds: 61.2 }])),
  answers: { blankVolume: "zeros", machineEnded: 200, volumeMade: 1.23 },
  unanswered: { alarmSpeaks: "it was not asked" },
  left: [],
};

describe("the verdict", () => {
  test.each([
    ["noise", "as the lab"],
    ["zeros", "kinder"],
    ["both", "harder"],
    [undefined, "not answered"],
  ])("a volume that reads as %s: %s", (answer, verdict) => {
    expect(compareAnswerWithLab(awsBehaviourQuestions.blankVolume, answer)).toBe(verdict);
  });

  test("slower than the lab is harder, faster is kinder", () => {
    const question = { asks: "", lab: [2, 4] } as const;
    expect([1.9, 2, 4, 4.1].map((answer) => compareAnswerWithLab(question, answer))).toEqual([
      "kinder",
      "as the lab",
      "as the lab",
      "harder",
    ]);
    expect(compareAnswerWithLab(question, "for ever")).toBe("harder");
  });
});

describe("the report", () => {
  test("has a line for every step and every question, with its verdict", () => {
    const text = renderMarkdownReport(passed);
    expect(text).toContain("**Passed** on 2026-12-18, on AWS, eu-central-1.");
    expect(text).toContain(
      "| What does a new encrypted volume read as? | noise | zeros | **kinder** |",
    );
    expect(text).toContain("until it is terminated | up to 15 s | 3 min 20 s | **harder** |");
    expect(text).toContain("its encrypted topic? | yes | it was not asked | **not answered** |");
    const rows = text.split("\n").filter((line) => line.startsWith("| "));
    expect(rows).toHaveLength(
      4 + acceptanceStepNames.length + Object.keys(awsBehaviourQuestions).length,
    );
  });

  test("a step that passed with a hitch counts as passed, and as harder", () => {
    const refresh = { seconds: 1, but: "differs from the program: aws:s3:Bucket x" };
    const result = { ...passed, outcomes: { ...passed.outcomes, refresh } };
    expect(renderMarkdownReport(result)).toContain(
      "matches the program, but differs from the program: aws:s3:Bucket x | harder |",
    );
    expect(hasAcceptancePassed(result)).toBe(true);
  });

  test("says that a run against the lab proves nothing about AWS", () => {
    expect(renderMarkdownReport({ ...passed, isAws: false })).toContain(
      "this proves nothing about AWS",
    );
  });

  test("has not passed when a step was not tried, has failed, or something is left", () => {
    const { up, ...others } = passed.outcomes;
    expect(up).toBeDefined();
    const failed = { ...passed.outcomes, up: { seconds: 1, failure: "no" } };
    expect(hasAcceptancePassed(passed)).toBe(true);
    expect(hasAcceptancePassed({ ...passed, outcomes: others })).toBe(false);
    expect(hasAcceptancePassed({ ...passed, outcomes: failed })).toBe(false);
    expect(hasAcceptancePassed({ ...passed, left: ["a volume"] })).toBe(false);
  });

  test("reveals nothing about the account, whatever a failure contains", () => {
    const failure = `arn:aws:iam::210987654321:role/x of 210987654321 at 203.0.113.7 (eni-0123456789abcdef0), AKIAIOSFODNN7EXAMPLE
-----BEGIN PRIVATE KEY-----\nMIIEvQ\n-----END PRIVATE KEY-----`;
    const result = { ...passed, outcomes: { up: { seconds: 1, failure } } };
    for (const text of [renderMarkdownReport(result), renderJsonReport(result)]) {
      expect(text).not.toMatch(/2109|203\.0|0123456789abcdef0|AKIA|MIIEvQ/);
      expect(text).toContain("(an ARN) of (an account) at (an address) (eni-…)");
    }
  });

  test("as JSON: the same, with verdicts", () => {
    expect(JSON.parse(renderJsonReport(passed))).toMatchObject({
      format: 1,
      passed: true,
      answers: { machineEnded: 200 },
      verdicts: { machineEnded: "harder", blankVolume: "kinder", scheduler: "not answered" },
    });
  });
});

test.each([
  ["3.259.0 of Pulumi, etcd 3.6.14", "3.259.0 of Pulumi, etcd 3.6.14"],
  ["bucket accept-01234567-210987654321-eu-central-1", "bucket accept-…-(an account)-eu-central-1"],
  ["at 12:30:05, fd00::1:2", "at 12:30:05, (an address)"],
  ["10.42.0.0/16", "(an address)"],
  ["password=hunter2 and more", "password=(hidden) and more"],
  ["ip-10-42-0-4.ec2.internal", "(an address).ec2.internal"],
  ["me@example.com in /home/me/x", "(somebody) in ~/x"],
  ["locked by me@laptop, aws@7.48.0", "locked by (somebody), aws@7.48.0"],
  ["View Live: https://app.pulumi.com/acme/etcd-cluster/accept-01234567", "View Live: (a URL)"],
  ["file:///srv/acme/.pulumi s3://acme-state", "(a URL) (a URL)"],
  ["Updating (acme/accept-01234567):", "Updating (accept-…):"],
  ["no stack 'acme/etcd-cluster/accept-01234567'", "no stack 'etcd-cluster/accept-…'"],
  ["https://ec2.eu-west-1.amazonaws.com/: EOF", "https://ec2.eu-west-1.amazonaws.com/: EOF"],
])("%s", (text, clean) => {
  expect(redactReportText(text)).toBe(clean);
});

test.each([
  [0.04, "0.0 s"],
  [61.4, "61 s"],
  [119.7, "2 min 0 s"],
  [125, "2 min 5 s"],
])("%s seconds: %s", (seconds, text) => {
  expect(formatDuration(seconds)).toBe(text);
});

test("a balancer that takes longer than a leaving member waits is harder than the lab", () => {
  expect(compareAnswerWithLab(awsBehaviourQuestions.balancerLeft, unhealthyDetectionSeconds)).toBe(
    "as the lab",
  );
  expect(
    compareAnswerWithLab(awsBehaviourQuestions.balancerLeft, unhealthyDetectionSeconds + 0.1),
  ).toBe("harder");
});
