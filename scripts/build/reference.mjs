// Makes the reference of settings, arguments and make targets in docs/reference/ from the code: names, types and texts of the component's source, defaults as
// `resolveOptions` fills them in, targets of the Makefile. Usage: node scripts/build/reference.mjs [--check]; with --check nothing is
// written, and what is stale is an error.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { format, resolveConfig } from "prettier";
import ts from "typescript";

import { loaded } from "./loaded.mjs";

const repository = resolve(dirname(fileURLToPath(import.meta.url)), "..", "..");
const read = (path) => readFileSync(join(repository, path), "utf8");

/** Interfaces and classes of the component by name. */
const declarations = new Map();
for (const path of [
  "etcdClusterArgs.ts",
  "etcdCluster.ts",
  "resources/connection.ts",
  "resources/tlsAuthority.ts",
  "contract/accessControl.ts",
  "plan/machine/artifacts.ts",
  "plan/machine/health.ts",
  "plan/network/layout.ts",
]) {
  const source = ts.createSourceFile(
    path,
    read(`components/${path}`),
    ts.ScriptTarget.Latest,
    true,
  );
  for (const node of source.statements) {
    if (ts.isInterfaceDeclaration(node) || ts.isClassDeclaration(node)) {
      declarations.set(node.name.text, node);
    }
  }
}

function declaration(name) {
  const found = declarations.get(name);
  if (found === undefined) throw new Error(`there is no ${name} in the files that are read`);
  return found;
}

/** The text of a node's comment on one line. */
function textOf(node) {
  const text = ts
    .getJSDocCommentsAndTags(node)
    .map(({ comment }) =>
      typeof comment === "string" ? comment : ts.getTextOfJSDocComment(comment),
    )
    .join(" ")
    .replace(/\s+/g, " ")
    .trim();
  if (text === "") throw new Error(`${node.name.getText()} has no comment`);
  return text;
}

/** The same with its paragraphs and its list. */
function paragraphsOf(node) {
  const [comment] = ts.getJSDocCommentsAndTags(node).map((each) => each.comment);
  return ts
    .getTextOfJSDocComment(comment)
    .split(/\n\s*\n/)
    .map((paragraph) => paragraph.replace(/\s*\n\s*(?!\d+\. )/g, " "))
    .join("\n\n");
}

/** A type as written, without `| undefined` and `pulumi.`. */
function typeOf(node) {
  return node
    .getText()
    .replace(/ \| undefined\b/g, "")
    .replaceAll("pulumi.", "")
    .replace(/\s+/g, " ");
}

const hidden = new Set([ts.SyntaxKind.PrivateKeyword, ts.SyntaxKind.ProtectedKeyword]);

function membersOf(name) {
  return declaration(name).members.filter(
    (member) =>
      (ts.isPropertySignature(member) ||
        ts.isPropertyDeclaration(member) ||
        ts.isMethodDeclaration(member)) &&
      member.modifiers?.some(({ kind }) => hidden.has(kind)) !== true,
  );
}

/** Interfaces of this package that a type names. */
function namedIn(type) {
  return [...type.matchAll(/[A-Z]\w+/g)]
    .map(([name]) => name)
    .filter((name) =>
      ts.isInterfaceDeclaration(
        declarations.get(name) ?? ts.factory.createToken(ts.SyntaxKind.EndOfFileToken),
      ),
    );
}

const cell = (text) => text.replaceAll("|", "\\|");
const code = (text) => (text === "" ? "" : `\`${cell(text)}\``);

function table(header, rows) {
  const line = (cells) => `| ${cells.join(" | ")} |`;
  return [line(header), line(header.map(() => "---")), ...rows.map(line)].join("\n");
}

const kinds = {
  inPlace: "in place",
  rolls: "one member after another",
  bastion: "the bastion only",
  newMachinesOnly: "new machines only",
  fixed: "refused",
};

/** What changing a setting does to a running cluster; listed per field if an object's fields differ. */
async function effects() {
  const { changes } = await loaded("components/plan/settings/changes.ts");
  return (name) => {
    const told = ({ kind, note }) => (note === undefined ? kinds[kind] : `${kinds[kind]}: ${note}`);
    if (Object.hasOwn(changes, name)) return told(changes[name]);
    const parts = Object.entries(changes).filter(([part]) => part.startsWith(`${name}.`));
    const texts = new Set(parts.map(([, change]) => told(change)));
    return texts.size === 1
      ? [...texts][0]
      : parts.map(([part, change]) => `\`${part.split(".")[1]}\` ${told(change)}`).join("; ");
  };
}

/** The defaults for a minimal set of arguments. */
async function defaults() {
  const { resolveOptions } = await loaded("components/plan/settings/options.ts");
  const { defaultEtcdVersion } = await loaded("components/contract/etcdVersions.ts");
  const resolved = (name, region) => resolveOptions(name, { region, adminCidrs: [] });
  const [here, there] = [resolved("<name>", "eu-central-1"), resolved("<other>", "eu-west-1")];
  const show = (value) =>
    value === undefined ||
    value === "" ||
    JSON.stringify(value) === "[]" ||
    JSON.stringify(value) === "{}"
      ? "none"
      : typeof value === "object" && !Array.isArray(value)
        ? Object.values(value).map(show).join(", ")
        : Array.isArray(value)
          ? value.map(show).join(", ")
          : String(value);
  const worded = {
    region: "required",
    adminCidrs: "required",
    clusterName: "the component's name",
    zones: "the region's first three",
    artifacts: "the publishers' releases",
    domain: "`<clusterName>.internal`",
    amiId: "newest Debian 13 at creation",
    etcdVersion: `${defaultEtcdVersion}; what runs stays`,
    memberAddresses: "AWS picks",
    certificateRenewalDays: "a third of the validity",
    accessControl: "off",
  };
  return (name) => {
    if (Object.hasOwn(worded, name)) return worded[name];
    if (show(here[name]) !== show(there[name]))
      throw new Error(`${name}: say its default in words`);
    return show(here[name]);
  };
}

/** A table for an interface, followed by those of the interfaces it names. */
function interfaces(first, seen = new Set(), columns = ["name", "type", "what it is"]) {
  if (seen.has(first)) return [];
  seen.add(first);
  const members = membersOf(first);
  const rows = members.map((member) => {
    const optional = member.questionToken === undefined ? "" : "?";
    if (optional !== "" && !/\b(by|off by|defaults?|required)\b/i.test(textOf(member))) {
      throw new Error(`${first}.${member.name.getText()}: the comment does not say its default`);
    }
    const type = ts.isMethodDeclaration(member)
      ? `(${member.parameters.map((each) => each.getText()).join(", ")}) => ${typeOf(member.type)}`
      : typeOf(member.type);
    return [code(member.name.getText() + optional), code(type), cell(textOf(member))];
  });
  const heading = `## ${first}\n\n${paragraphsOf(declaration(first))}\n\n${table(columns, rows)}`;
  const next = members.flatMap((member) =>
    [member, ...(member.parameters ?? [])].flatMap(({ type }) => namedIn(type?.getText() ?? "")),
  );
  return [heading, ...next.flatMap((name) => interfaces(name, seen, columns))];
}

/** A setting's text without the sentence that only repeats the column of defaults. */
const withoutDefault = (text, value) =>
  text.replace(` Defaults to ${value}.`, "").replace(` Defaults to \`${value}\`.`, "");

const note = "<!-- Made by scripts/build/reference.mjs from the code. -->";

async function pages() {
  const defaultOf = await defaults();
  const effectOf = await effects();
  const settings = membersOf("EtcdClusterArgs").map((member) => ({
    name: member.name.getText(),
    type: typeOf(member.type),
    text: textOf(member),
  }));
  const own = settings.filter(({ name }) => name !== "region");
  const seen = new Set();
  const outputs = interfaces("EtcdCluster", seen);
  const targets = [...read("Makefile").matchAll(/^([a-z-]+):.*?## (.*)$/gm)];
  const { suitesOf } = await loaded("scripts/build/suites.ts");
  return new Map([
    [
      "docs/reference/etcdCluster.md",
      [
        "# EtcdCluster",
        note,
        "`new EtcdCluster(name, args, opts)` from the package `etcd-cluster`. `args` has `region`, which has to be the AWS provider's and cannot change, and [every setting](configuration.md) without its prefix. The objects among them are described below; a name with a question mark is optional.",
        "An `Input` may be another resource's output. All other values decide which resources exist, so they have to be known beforehand.",
        ...interfaces("EtcdClusterArgs", seen).slice(1),
        "# Outputs",
        ...outputs,
      ].join("\n\n"),
    ],
    [
      "docs/reference/configuration.md",
      [
        "# Settings of a stack",
        note,
        "The checkout's own program takes every argument of the component but the region from the stack's config. Texts are written as they are, everything else as YAML in the stack's file or as JSON in `pulumi config set`; parts are set by `--path`. The region is Pulumi's own `aws:region`. [etcdCluster.md](etcdCluster.md) describes the fields of objects.",
        table(
          ["key", "form", "default", "meaning", "a change in a running cluster"],
          own.map(({ name, type, text }) => [
            code(`etcd-cluster:${name}`),
            code(type),
            cell(defaultOf(name)),
            cell(withoutDefault(text, defaultOf(name))),
            cell(effectOf(name)),
          ]),
        ),
      ].join("\n\n"),
    ],
    [
      "docs/reference/make.md",
      [
        "# Targets of make",
        note,
        "Without a target, `make` prints this list. To operate a cluster, use [`etcd-cluster`](cli.md). [commands.md](../commands.md) has more about tests and toolchain.",
        table(
          ["target", "what it does"],
          targets.map(([, name, text]) => [code(`make ${name}`), cell(text.replaceAll("$$", "$"))]),
        ),
        "## Test suites",
        table(
          ["target", "what it tests", "needs"],
          suitesOf(repository).map(({ name, about, needs }) => [
            code(`make test-${name}`),
            cell(about),
            needs,
          ]),
        ),
      ].join("\n\n"),
    ],
  ]);
}

const check = process.argv[2] === "--check";
let stale = 0;
for (const [path, text] of await pages()) {
  const file = join(repository, path);
  const made = await format(text, { ...(await resolveConfig(file)), filepath: file });
  if (existsSync(file) && readFileSync(file, "utf8") === made) continue;
  if (check) {
    stale += 1;
    console.error(`${path} is not what the code says; run: node scripts/build/reference.mjs`);
  } else {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, made);
  }
}
process.exitCode = stale === 0 ? 0 : 1;
