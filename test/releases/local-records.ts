/** What 0.9.0 added to a node's own records without a layout number: fields of jobs, rows of the folder index, and `lan.json`. */
import { mkdirSync, renameSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  configureNetwork,
  enterNamespaceWords,
  holdNamespaces,
} from "../../testnet/lab/netns/namespaces.ts";
import { recordingIn } from "./recording.ts";

/** The paths of these parts in an unpacked fixture. */
export const localPartsOf = (fixture: string) => ({
  folder: join(fixture, "local"),
  dataDir: join(fixture, "local", "ann"),
  project: join(fixture, "local", "project"),
});

/** The deletion of these files waits for the user. */
export const deletedPhotos = Array.from({ length: 30 }, (_, at) => `photos/${at}`);

/** The history gives up the last copy of a deleted file only after a day, beyond 1 GiB, and on a nearly full disk. */
const twoDaysAgo = "const { now } = Date; Date.now = () => now() - 2 * 86_400_000;";
const nearlyFull = `import fs from "node:fs";
  const { statfsSync } = fs;
  fs.statfsSync = (path) => ({ ...statfsSync(path), ...(path.endsWith("project") && { bavail: 25_600 }) });`;

/** Leaves the release's answers in `local/expected.json`. */
export async function writeLocalRecords(build: string, fixture: string): Promise<void> {
  const { folder, project } = localPartsOf(fixture);
  const write = (path: string, text = path): void => {
    mkdirSync(dirname(join(project, path)), { recursive: true });
    writeFileSync(join(project, path), text);
  };
  await using cleanup = new AsyncDisposableStack();
  const holder = await holdNamespaces(2, process.env);
  cleanup.defer(async () => void (await holder.stop()));
  const { pid } = holder.process;
  await configureNetwork(pid, 0, ["route add default via 10.77.0.2"], process.env);
  const { attempt, launch, run, untilPrints } = cleanup.use(recordingIn(folder, build));
  const launchWith = (script: string, name = "ann", port = 17_410, words: string[] = []) => {
    const option = `NODE_OPTIONS=--import=data:text/javascript,${encodeURIComponent(script)}`;
    return launch(name, port, words, [...enterNamespaceWords(pid, 0), "env", option]);
  };
  const untilShows = (wanted: RegExp) =>
    untilPrints("ann", "--json folder status project --all", wanted);

  for (const path of [".env", "main.c", "old/secret", "old/a.c", "evicted", ...deletedPhotos])
    write(path);
  truncateSync(join(project, "evicted"), 2 ** 30 + 2 ** 20);
  write(".gitignore", ".env\nold/secret\n");
  const first = await launchWith(twoDaysAgo);
  const { ticket } = await first.client.request("POST /v1/invite");
  const other = await launchWith(twoDaysAgo, "other", 17_413, ["--join", ticket]);
  await untilPrints("ann", "members", /other/);
  await run("ann", `folder add ${project} --write other`);
  await untilPrints("other", "folder ls", /project/);
  const copy = join(folder, "copy");
  await run("other", `folder join project ${copy}`);
  await untilPrints("other", "--json folder status project", /"files":34/);
  rmSync(join(copy, "evicted"));
  await untilShows(/"files":33/);
  await other.kill();
  for (const path of [copy, other.info.dataDir]) rmSync(path, { recursive: true });
  first.askToStop();
  await first.ended;
  const { client } = await launchWith(nearlyFull);
  await untilShows(/"kind":"evicted"/);

  // A rename uncovers one ignored file, and an edit of the rules the other.
  renameSync(join(project, "old"), join(project, "new"));
  await untilShows(/new\/secret/);
  write(".gitignore", "old/secret\n");
  await untilShows(/\.env/);
  rmSync(join(project, "photos"), { recursive: true });
  await untilShows(/--deletions/);

  await run("ann", "service expose web --tcp 127.0.0.1:17411 --http --allow all");
  await run("ann", "service forward web --listen 10.77.0.1:8080 --allow-lan");
  await run("ann", "service gateway --listen 10.77.0.1:8780 --allow-lan");

  await run("ann", "lend --to ann --unsandboxed ann --when always");
  await attempt("ann", "run --queue-timeout 1m -- echo done");
  await run("ann", "lend --off");
  await attempt("ann", "run --queue-timeout 1s -- echo never");

  const expected = {
    jobs: (await client.request("GET /v1/jobs")).jobs,
    lan: (await client.request("GET /v1/services")).lan,
    folder: await client.request("GET /v1/folders/{name}", { name: "project" }),
  };
  writeFileSync(join(folder, "expected.json"), JSON.stringify(expected));
}
