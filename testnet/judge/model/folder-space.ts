/** A synchronized folder on all nodes of a testnet, and a user at work in each of its directories. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { toCoterieError } from "../../../src/core/errors.ts";
import type { LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";
import { workloadDir } from "../../lab/record/testnet.ts";
import { type Finding, parseSubject } from "./check-history.ts";
import { fileCells } from "./fixed-load.ts";
import { FolderUser, readFiles } from "./folder-user.ts";
import {
  fileShare,
  type Load,
  type LoadOptions,
  type Pace,
  type Space,
  type View,
  writeEvenly,
} from "./load.ts";
import { digestDifference, joinEach } from "./private-spaces.ts";

const rootOf = ({ dir }: LiveTestnet, index: number): string =>
  join(workloadDir(dir, index), "files");

/** Adds and joins it, unless an earlier run has. */
export async function openFolderSpace(testnet: LiveTestnet, name: string): Promise<Space> {
  await joinEach(testnet.live(), `@${name}`, async ({ node, client }, isNew) => {
    const { folders } = await client.request("GET /v1/folders");
    if (folders.some((folder) => folder.name === name)) return;
    const path = rootOf(testnet, node.index);
    mkdirSync(path, { recursive: true });
    if (isNew) await client.request("POST /v1/folders/{name}", { name, json: { path } });
    else await client.request("PUT /v1/folders/{name}", { name, json: { path, confirm: true } });
  });
  return {
    kind: "folder",
    cells: fileCells((index) => rootOf(testnet, index)),
    begin: (options) => new FolderLoad(testnet, name, options),
    difference: async (nodes) => {
      const unsettled = await Promise.all(nodes.map((live) => whyUnsettled(live, name)));
      return (
        unsettled.find(Boolean) ??
        (await digestDifference(nodes, `@${name}`)) ??
        fileDifference(testnet, nodes)
      );
    },
  };
}

async function whyUnsettled({ node, client }: LiveNode, name: string): Promise<string | undefined> {
  const { state, problemList, warnings } = await client.request("GET /v1/folders/{name}", { name });
  // in so small a folder, the deletions of a minute can be a mass deletion
  if (warnings.some(({ message }) => message.includes("waits for confirmation"))) {
    await client.request("POST /v1/folders/{name}/confirm", { name });
    return `node ${node.index} has held back deletions`;
  }
  const [problem] = problemList;
  if (problem !== undefined) return `node ${node.index}: ${problem.path}: ${problem.reason}`;
  return state === "idle" ? undefined : `it is ${state} on node ${node.index}`;
}

function fileDifference(testnet: LiveTestnet, nodes: readonly LiveNode[]): string | undefined {
  const trees = nodes.map(({ node }) => readFiles(rootOf(testnet, node.index)));
  const differs = (path: string): boolean =>
    trees.some((tree) => tree.get(path) !== trees[0]!.get(path));
  const path = trees.flatMap((tree) => [...tree.keys()]).find(differs);
  return path === undefined ? undefined : `the nodes differ in ${path}`;
}

class FolderLoad implements Load {
  readonly kind = "folder";
  acknowledged = 0;
  unanswered = 0;
  readonly #testnet: LiveTestnet;
  readonly #name: string;
  readonly #user: FolderUser;

  constructor(testnet: LiveTestnet, name: string, { random, prefix }: LoadOptions) {
    this.#testnet = testnet;
    this.#name = name;
    this.#user = new FolderUser(random, prefix);
  }

  get subjects(): number {
    return this.#user.paths;
  }

  prepare(nodes: readonly LiveNode[]): Promise<void> {
    for (const { node } of [...nodes, ...nodes]) this.#act(node.index);
    return Promise.resolve();
  }

  /** Keeps writing while the node's daemon is down. */
  writeMany(_testnet: LiveTestnet, node: number, pace: Pace): Promise<void> {
    return writeEvenly({ ...pace, count: pace.count * fileShare }, () => {
      this.#act(node);
      return true;
    });
  }

  /** `FolderUser` sees exactly what each change replaces, so it needs no causal history. */
  agreed(): void {}

  cut(): void {}

  async view(live: LiveNode): Promise<View> {
    const files = readFiles(rootOf(this.#testnet, live.node.index), this.#user.prefix);
    const findings: Finding[] = [];
    for (const finding of this.#user.check(files)) {
      const versions = await this.#versionsText(live, parseSubject(finding.subject).key).catch(
        (error: unknown) => `unknown (${toCoterieError(error).message})`,
      );
      const note = [finding.note ?? [], `versions: ${versions || "none"}`].flat().join("; ");
      findings.push({ ...finding, place: `folder ${this.#name}`, note });
    }
    return { text: JSON.stringify([...files]), findings };
  }

  /** Who published what is there now, since the testnet is gone when somebody reads a finding. */
  async #versionsText({ client }: LiveNode, path: string): Promise<string> {
    const { versions } = await client.request("GET /v1/folders/{name}/explain", {
      name: this.#name,
      query: { path },
    });
    return versions
      .map(({ kind, author, at }) => `${kind} by ${author} at ${new Date(at).toISOString()}`)
      .join(", ");
  }

  #act(node: number): void {
    if (this.#user.act(rootOf(this.#testnet, node))) this.acknowledged++;
    else this.unanswered++;
  }
}
