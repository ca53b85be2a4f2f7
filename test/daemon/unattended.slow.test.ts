import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { enterNamespaceWords } from "../../testnet/lab/netns/namespaces.ts";
import { coterie, coterieJson } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { connected, joining } from "../../harness/daemon-pair.ts";
import { programIn, root, until } from "../../harness/daemon-process.ts";
import { namespacesRefusal } from "../support/namespaces.ts";
import { needsProgram } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { Testnet } from "../support/testnet.ts";

const run = promisify(execFile);

const containerfile = readFileSync(join(root, "packaging/Containerfile"), "utf8");
const instruction = (name: string) => new RegExp(`^${name} (.*)`, "m").exec(containerfile)![1]!;
const wordsOf = (name: string): string[] => JSON.parse(/\[.*\]/.exec(instruction(name))![0]);

test("the image's command joins as an unprivileged PID 1, stops on SIGTERM, and starts again", async ({
  skip,
}) => {
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  const [testnet, dataDir, ticketFile] = [
    new Testnet(),
    temporaryFolder(),
    join(temporaryFolder(), "ticket"),
  ];
  await testnet.json("up", "-n", "1", "--net", "netns");
  const { client } = testnet.live()[0]!;
  const { ticket } = await client.request("POST /v1/invite");
  writeFileSync(ticketFile, `\uFEFF${ticket}\r\n`);
  const [nsenter = "", ...network] = enterNamespaceWords(testnet.record.netns!.holder.pid, 0);
  const unshare = "unshare --map-user=999 --map-group=999 --pid --mount-proc --kill-child".split(
    " ",
  );
  const [program, ...words] = [...wordsOf("ENTRYPOINT"), ...wordsOf("CMD")];
  expect(program).toBe("coterie");
  const image = Object.fromEntries(
    instruction("ENV")
      .split(" ")
      .map((pair) => pair.split("=")),
  );
  const health = async () => (await coterie(wordsOf("HEALTHCHECK").slice(1), { dataDir })).code;

  for (const given of [
    { COTERIE_TICKET_FILE: ticketFile },
    { COTERIE_TICKET: ticket },
    { COTERIE_TICKET_FILE: ticketFile },
    {},
  ]) {
    const env = { ...image, ...given, PATH: process.env["PATH"], COTERIE_DATA_DIR: dataDir };
    const child = spawn(
      nsenter,
      [...network, ...unshare, process.execPath, programIn(root), ...words],
      { env, stdio: "ignore" },
    );
    onTestFinished(() => void child.kill("SIGKILL"));
    await until(
      "it is connected and healthy",
      async () =>
        (await client.request("GET /v1/status")).connections === 1 && (await health()) === 0,
      60_000,
    );
    expect(await coterieJson(["status"], { dataDir })).toMatchObject({
      process: { pid: 1 },
      membership: { rank: "member" },
    });
    const { stdout } = await run(nsenter, [...network, "ss", "-ltn"]);
    for (const port of instruction("EXPOSE").split(" "))
      expect(stdout).toContain(`0.0.0.0:${port} `);
    const pid = Number((await run("pgrep", ["-P", `${child.pid}`])).stdout);
    process.kill(pid, "SIGTERM");
    expect(await once(child, "exit")).toEqual([0, null]);
    rmSync(ticketFile, { force: true });
  }
  expect(await health()).toBe(1);
  expect((await client.request("GET /v1/members")).members).toHaveLength(2);
});

test("a ticket that is set but unusable founds no network", async () => {
  const dataDir = temporaryFolder();
  for (const env of [
    { COTERIE_TICKET: "" },
    { COTERIE_TICKET: "typo" },
    { COTERIE_TICKET_FILE: `${dataDir}-none` },
  ])
    expect(
      (await coterie(["up", "--no-mdns", "--listen", "127.0.0.1:0"], { dataDir, env })).code,
    ).toBeGreaterThan(0);
  expect(existsSync(join(dataDir, "network.json"))).toBe(false);
});

test("set-up commands can be repeated, but not with other arguments", async () => {
  const ann = await daemonOfTest({ dataDir: temporaryFolder(), words: ["--name", "ann"] });
  const bob = await daemonOfTest({
    dataDir: temporaryFolder(),
    words: ["--name", "bob", ...(await joining(ann))],
  });
  await connected(ann, bob);
  const [here, there] = [temporaryFolder(), temporaryFolder()];
  writeFileSync(join(here, "file"), "text");
  const council = (voters: string) => ["council", "create", "main", "--voters", voters];
  for (const [{ info }, words, other] of [
    [ann, ["folder", "add", here, "--name", "docs"], ["--read", "bob"]],
    [ann, ["namespace", "create", "@pay", "--write", "bob", "--copies", "2"], ["--read", "all"]],
    [ann, council("ann")],
    [ann, ["share", "add", join(here, "file")]],
    [bob, ["folder", "join", "docs", there], ["--only", "part"]],
    [bob, ["namespace", "join", "@pay"]],
  ] as const) {
    await coterieJson(words, info);
    await coterieJson(words, info);
    if (other)
      expect((await coterie(["--json", ...words, ...other], info)).err).toContain("CONFLICT");
  }
  expect((await coterie(["--json", ...council("ann,bob")], ann.info)).err).toContain("CONFLICT");
  await until("the file has arrived", () => existsSync(join(there, "file")));
  expect(await coterie(["folder", "join", "docs", there], bob.info)).toMatchObject({ code: 0 });
});

test("docker-compose accepts the example, which publishes the image's ports", async ({ skip }) => {
  needsProgram({ skip }, "docker-compose");
  const { stdout } = await run("docker-compose", [
    "-f",
    join(root, "packaging/compose.yaml"),
    "config",
  ]);
  for (const port of instruction("EXPOSE").split(" ")) expect(stdout).toContain(`target: ${port}`);
});
