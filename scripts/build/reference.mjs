// Generates the reference of settings, arguments, policies and make targets in docs/reference/,
// from the component's docstrings, the table of settings and the Makefile.
// `npm run generate` runs it. With --check it writes nothing, and fails if a page is stale.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { format, resolveConfig } from "prettier";
import ts from "typescript";

import { listSettingDefinitions } from "../../components/plan/settings/entry.ts";
import { settingsTable } from "../../components/plan/settings/table.ts";
import { formatPolicyReference } from "./pages/policyReference.ts";
import { readTestSuites } from "./testRunner/suites.ts";

const repositoryRoot = resolve(dirname(fileURLToPath(import.meta.url)), "..", "..");
const readRepositoryFile = (path) => readFileSync(join(repositoryRoot, path), "utf8");

// The interfaces and classes, by name, of the files from which the package exports.
const typeDeclarationsByName = new Map();
// A class and an interface of one name are merged, so a name may have members from both.
const membersByName = new Map();
for (const file of new Set(
  readRepositoryFile("components/index.ts").match(/(?<= from ").*(?=")/g),
)) {
  const path = join("components", file);
  const source = ts.createSourceFile(path, readRepositoryFile(path), ts.ScriptTarget.Latest, true);
  for (const node of source.statements) {
    if (ts.isInterfaceDeclaration(node) || ts.isClassDeclaration(node)) {
      const name = node.name.text;
      if (!typeDeclarationsByName.has(name)) typeDeclarationsByName.set(name, node);
      membersByName.set(name, [...(membersByName.get(name) ?? []), ...node.members]);
    }
  }
}

function findTypeDeclaration(name) {
  const found = typeDeclarationsByName.get(name);
  if (found === undefined)
    throw new Error(`no file that components/index.ts exports from declares ${name}`);
  return found;
}

/** Returns a declaration's docstring on one line, and throws if there is none. */
function getDocstringLine(node) {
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

/** Returns a declaration's docstring with its paragraphs and numbered lists. */
function getDocstringParagraphs(node) {
  const [comment] = ts.getJSDocCommentsAndTags(node).map((each) => each.comment);
  return ts
    .getTextOfJSDocComment(comment)
    .split(/\n\s*\n/)
    .map((paragraph) => paragraph.replace(/\s*\n\s*(?!\d+\. )/g, " "))
    .join("\n\n");
}

/** Formats a type as the source has it, without `| undefined` and `pulumi.`. */
function formatTypeNode(node) {
  return node
    .getText()
    .replace(/ \| undefined\b/g, "")
    .replaceAll("pulumi.", "")
    .replace(/\s+/g, " ");
}

const nonPublicModifiers = new Set([ts.SyntaxKind.PrivateKeyword, ts.SyntaxKind.ProtectedKeyword]);

function listPublicMembers(name) {
  return membersByName
    .get(findTypeDeclaration(name).name.text)
    .filter(
      (member) =>
        (ts.isPropertySignature(member) ||
          ts.isPropertyDeclaration(member) ||
          ts.isMethodDeclaration(member)) &&
        member.modifiers?.some(({ kind }) => nonPublicModifiers.has(kind)) !== true,
    );
}

/** Lists this package's interfaces that a type refers to. */
function listReferencedInterfaces(type) {
  return [...type.matchAll(/[A-Z]\w+/g)]
    .map(([name]) => name)
    .filter((name) =>
      ts.isInterfaceDeclaration(
        typeDeclarationsByName.get(name) ?? ts.factory.createToken(ts.SyntaxKind.EndOfFileToken),
      ),
    );
}

const escapeTableCell = (text) => text.replaceAll("|", "\\|");
const formatInlineCode = (text) => (text === "" ? "" : `\`${escapeTableCell(text)}\``);

function formatMarkdownTable(header, rows) {
  const line = (cells) => `| ${cells.join(" | ")} |`;
  return [line(header), line(header.map(() => "---")), ...rows.map(line)].join("\n");
}

const changeEffectLabels = {
  inPlace: "in place",
  rolls: "rolling update",
  bastion: "the bastion only",
  newMachinesOnly: "new machines only",
  fixed: "refused",
};

/** Finds the declaration of a setting in `EtcdClusterArgs` by its dotted path. */
function findSettingDeclaration(path) {
  const named = (owner, name) =>
    listPublicMembers(owner).find((each) => each.name.getText() === name);
  const [name, field] = path.split(".");
  const member = named("EtcdClusterArgs", name);
  return field === undefined
    ? member
    : named(listReferencedInterfaces(formatTypeNode(member.type))[0], field);
}

/** Formats a setting's limits as a sentence, unless its description has them. */
function formatLimits({ range, most }, description) {
  const [least, greatest, step] = range ?? [];
  if (most && !description.includes(`at most ${most[0]}`)) return ` At most ${most[0]} entries.`;
  if (!range || description.includes(`${least} to ${greatest}`)) return "";
  return ` From ${least} to ${greatest}${step ? `, in steps of ${step}` : ""}.`;
}

/** Builds a table row for every argument of `EtcdCluster`, and for each field of a group. */
function buildSettingRows() {
  return listSettingDefinitions(settingsTable).map(([path, definition]) => {
    const { default: value, otherwise, change } = definition;
    const member = findSettingDeclaration(path);
    const plain = value === undefined || typeof value === "object" ? "none" : String(value);
    const isRequired = member.questionToken === undefined;
    const shown = otherwise ?? (isRequired ? "required" : plain);
    const description = stripDefaultSentence(getDocstringLine(member), shown);
    return [
      formatInlineCode(path),
      formatInlineCode(formatTypeNode(member.type)),
      escapeTableCell(shown),
      escapeTableCell(description + formatLimits(definition, description)),
      escapeTableCell([changeEffectLabels[change.kind], change.note ?? []].flat().join(": ")),
    ];
  });
}

/** Formats the sections of the arguments' types, except those whose fields the table lists. */
function formatArgumentTypeSections(seen) {
  const listed = Object.entries(settingsTable)
    .filter(([, row]) => "fields" in row)
    .flatMap(([name]) => listReferencedInterfaces(findSettingDeclaration(name).type.getText()));
  return formatInterfaceSections("EtcdClusterArgs", seen).filter((section) =>
    ["EtcdClusterArgs", ...listed].every((name) => !section.startsWith(`## ${name}\n`)),
  );
}

/** Formats a node group's section, whose outputs are described on the page of `EtcdCluster`. */
function formatNodeGroupSection() {
  const listNames = (owner) => listPublicMembers(owner).map(({ name }) => name.getText());
  const names = listNames("EtcdNodeGroup");
  const own = names.filter((name) => !listNames("EtcdCluster").includes(name));
  if (own.length > 0) throw new Error(`EtcdCluster lacks the node group's ${own.join(", ")}`);
  return [
    "## EtcdNodeGroup",
    getDocstringParagraphs(findTypeDeclaration("EtcdNodeGroup")),
    `It has these of [\`EtcdCluster\`'s outputs](etcdCluster.md#outputs): ${names.map(formatInlineCode).join(", ")}.`,
  ].join("\n\n");
}

/** Arguments that mean the same for a part as for `EtcdCluster`, whose page describes them. */
const sharedPartArguments = new Set([
  "region",
  "zones",
  "vpcCidr",
  "egress",
  "existingNetwork",
  "certificateValidityDays",
  "certificateRenewalDays",
  "certificateAuthorities",
  "clientCertificates",
  "kmsKeyArn",
  "tags",
  "objectTags",
]);

/**
 * Formats a section for an interface, followed by sections for the interfaces that it refers to.
 * Members whose names are in `shared` are only named.
 */
function formatInterfaceSections(first, seen, shared = new Set()) {
  if (seen.has(first)) return [];
  seen.add(first);
  const members = listPublicMembers(first);
  const items = members.flatMap((member) => {
    const optional = member.questionToken === undefined ? "" : "?";
    if (optional !== "" && !/\b(by|off by|defaults?|required)\b/i.test(getDocstringLine(member))) {
      throw new Error(`${first}.${member.name.getText()}: the comment does not say its default`);
    }
    const type = ts.isMethodDeclaration(member)
      ? `(${member.parameters.map((each) => each.getText()).join(", ")}) => ${formatTypeNode(member.type)}`
      : formatTypeNode(member.type);
    if (shared.has(member.name.getText())) return [];
    return `- \`${member.name.getText()}${optional}: ${type}\`. ${getDocstringLine(member)}`;
  });
  const named = members.map(({ name }) => name.getText()).filter((name) => shared.has(name));
  if (named.length > 0) {
    items.push(
      `- As in [\`EtcdCluster\`](etcdCluster.md): ${named.map(formatInlineCode).join(", ")}.`,
    );
  }
  const description =
    first === "EtcdCluster"
      ? "[Architecture](../internals/architecture.md) shows what it creates."
      : getDocstringParagraphs(findTypeDeclaration(first));
  const heading = `## ${first}\n\n${description}\n\n${items.join("\n")}`;
  const next = members.flatMap((member) =>
    [member, ...(member.parameters ?? [])].flatMap(({ type }) =>
      listReferencedInterfaces(type?.getText() ?? ""),
    ),
  );
  return [heading, ...next.flatMap((name) => formatInterfaceSections(name, seen))];
}

/** Drops "Defaults to …" from a description, because the table has a column for the default. */
function stripDefaultSentence(text, value) {
  const dropTicks = (words) => words.replaceAll("`", "").replace(", or to ", ", or ");
  const repeats = [`Defaults to ${value}.`, `By default ${value}.`].map(dropTicks);
  return text
    .split(/(?<=\.) (?=[A-Z`\d])/)
    .filter((sentence) => !repeats.includes(dropTicks(sentence)))
    .join(" ");
}

const generatedPageNotice =
  "<!-- Written by npm run generate, from scripts/build/reference.mjs. -->";

function renderReferencePages() {
  const seen = new Set();
  const argumentTypes = formatArgumentTypeSections(seen);
  const outputs = formatInterfaceSections("EtcdCluster", seen);
  const targets = [...readRepositoryFile("Makefile").matchAll(/^([a-z-]+):.*?## (.*)$/gm)];
  return new Map([
    [
      "docs/reference/policies.md",
      ["# Policies", generatedPageNotice, ...formatPolicyReference()].join("\n\n"),
    ],
    [
      "docs/reference/etcdCluster.md",
      [
        "# EtcdCluster",
        generatedPageNotice,
        "`new EtcdCluster(name, args, opts)` from the package `etcd-cluster`. The table lists every argument, and the [outputs](#outputs) follow it. `backup.keepDays` stands for `backup: { keepDays }`; a required field of such an object is needed only if you give the object.",
        'An `Input` may be another resource\'s output. All other arguments, and the objects that hold them, have to be plain. Some decide which resources exist or what they are called, such as `size`, `zones` and `clientCertificates`. Others guard keys or data, such as `revokedClientKeys`, and must never be assumed. The rest, such as `volumeSizeGiB`, are choices that no resource produces. To take such a value from another stack, use `await stack.getOutputValue("name")`.',
        formatMarkdownTable(
          ["argument", "type", "default", "meaning", "effect of a change"],
          buildSettingRows(),
        ),
        ...argumentTypes,
        "# Outputs",
        ...outputs,
      ].join("\n\n"),
    ],
    [
      "docs/reference/configuration.md",
      [
        "# Settings of a stack",
        generatedPageNotice,
        "The checkout's own program takes [every argument of the component](etcdCluster.md) from the stack's config, with the prefix `etcd-cluster:`; the region is Pulumi's own `aws:region`. Write them as YAML in the stack's file, or use `pulumi config set`, with `--path` for a key that has a dot.",
        "Unambiguous shorthands are accepted: a list written as `a, b`; `yes`, `no`, `on` and `off`; a single address for its /32; upper or lower case in instance types, zones, DNS names and choices; and `bastion: false`, `monitoring: false` or `compaction: off` for the first field of that object. A list or object that is left empty counts as absent. Any other wrong value is refused, with the command that corrects it. One message lists up to five problems for each setting, and twenty in all.",
        "An unquoted value such as `010` or `2026-12-26` is read exactly as it stands in the stack's file. Quote it anyway, because `pulumi config set` and `pulumi stack init` rewrite the first as 8 and add a time of day to the second. A number among the tags then gets a warning, and a date is refused.",
      ].join("\n\n"),
    ],
    [
      "docs/reference/components.md",
      [
        "# The five components",
        generatedPageNotice,
        "`new Network(name, args, opts)` and the others, from the package `etcd-cluster`. [How they fit together](../package.md#the-five-components). [etcdCluster.md](etcdCluster.md) describes the types that they share with `EtcdCluster`.",
        ...["Network", "TlsAuthority", "BackupBucket", "LoadBalancer"].flatMap((part) => [
          ...formatInterfaceSections(part, seen),
          ...formatInterfaceSections(`${part}Args`, seen, sharedPartArguments),
        ]),
        formatNodeGroupSection(),
        ...formatInterfaceSections("EtcdNodeGroupArgs", seen),
      ].join("\n\n"),
    ],
    [
      "docs/reference/make.md",
      [
        "# Make targets",
        generatedPageNotice,
        "To operate a cluster, use [`etcd-cluster`](cli.md). See also [Tests](../contributing/tests.md).",
        formatMarkdownTable(
          ["target", "description"],
          targets.map(([, name, text]) => [
            formatInlineCode(`make ${name}`),
            escapeTableCell(text.replaceAll("$$", "$")),
          ]),
        ),
        "## Test suites",
        formatMarkdownTable(
          ["target", "what it tests", "needs"],
          readTestSuites(repositoryRoot).map(({ name, about, needs }) => [
            formatInlineCode(`make test-${name}`),
            escapeTableCell(about),
            needs,
          ]),
        ),
      ].join("\n\n"),
    ],
  ]);
}

const isCheckOnly = process.argv[2] === "--check";
let stalePageCount = 0;
for (const [path, text] of renderReferencePages()) {
  const file = join(repositoryRoot, path);
  const made = await format(text, { ...(await resolveConfig(file)), filepath: file });
  if (existsSync(file) && readFileSync(file, "utf8") === made) continue;
  if (isCheckOnly) {
    stalePageCount += 1;
    console.error(`${path} is out of date; run: npm run generate`);
  } else {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, made);
  }
}
process.exitCode = stalePageCount === 0 ? 0 : 1;
