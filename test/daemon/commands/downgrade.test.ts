import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { unpack } from "../../releases/fixture.ts";
import { runPiped } from "../../support/cli-terminal.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

test("downgrade names the traps that apply to this node, each time", async () => {
  const dataDir = join(unpack("schema-6", "network"), "ben");
  const root = temporaryFolder();
  const write = (path: string, text = ""): void => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  };
  const downgrade = async (...options: string[]) =>
    runPiped(["downgrade", "0.2.0", ...options], dataDir);
  const warnings = async (): Promise<unknown> =>
    JSON.parse((await downgrade("--json")).out).warnings;
  const { folders } = JSON.parse(readFileSync(join(dataDir, "folders.json"), "utf8"));
  const bound = { version: 1, folders: [{ ...folders[0], path: root }] };
  write(join(dataDir, "folders.json"), JSON.stringify(bound));
  write(join(dataDir, "config.toml"), 'network.announce = ["203.0.113.1:4001"]');
  rmSync(join(dataDir, "services.json"), { force: true });
  write(join(root, ".coterieignore"), "out/");
  for (const path of ["out/.coterieignore", ".DS_Store", "a"]) write(join(root, path));
  expect(await warnings()).toEqual([]);

  for (const path of ["d/.coterieignore", ".stignore", ".stversions/a"]) write(join(root, path));
  write(join(dataDir, "config.toml"), '[network]\nrelayRate = 0\nannounce = ["a.example:1"]');
  write(join(dataDir, "services.json"), '{"version":2}');
  expect(await warnings()).toEqual(
    [
      "does not read .stignore, d/.coterieignore",
      "would send .stignore, .stversions;",
      "unset network.relayRate",
      "host name a.example",
      "ignore all services",
    ].map((text) => expect.stringContaining(text)),
  );

  const announce = 'announce = ["HTTPS://a.example", "/dns/b/tcp/80/ws", "/dns/c/tcp/1"]';
  const settings = ["websocket = 4003", 'proxy = "none"', 'handshake = "both"', announce];
  write(join(dataDir, "config.toml"), `[network]\n${settings.join("\n")}`);
  const web = ["unset network.websocket", "unset network.proxy", "a.example", "/dns/b/"].map(
    (text) => expect.stringContaining(text),
  );
  expect(await warnings()).toEqual(
    expect.arrayContaining([...web, expect.stringContaining("host name c ")]),
  );
  const { out } = await runPiped(["downgrade", "0.3.0", "--json"], dataDir);
  expect(JSON.parse(out)).toEqual({ release: "0.3.0", converted: 0, warnings: web });
  const latest = await runPiped(["downgrade", "0.4.0", "--json"], dataDir);
  expect(JSON.parse(latest.out)).toEqual({ release: "0.4.0", converted: 0, warnings: [] });
  write(join(dataDir, "config.toml"), "network.publicDht = true");
  for (const release of ["0.6.0", "0.7.0"]) {
    const unchanged = await runPiped(["downgrade", release, "--json"], dataDir);
    expect(JSON.parse(unchanged.out)).toEqual({ release, converted: 0, warnings: [] });
  }
  write(join(dataDir, "config.toml"), 'keeper.quota = "1GiB"');
  expect((await runPiped(["downgrade", "0.7.0"], dataDir)).err).toContain("keeper.quota");
  expect(await runPiped(["downgrade", "0.8.0"], dataDir)).toMatchObject({ code: 0, err: "" });
  write(join(dataDir, "config.toml"), 'folders.history = "auto"');
  expect((await runPiped(["downgrade", "0.8.0"], dataDir)).err).toContain("unset folders.history");

  rmSync(root, { recursive: true });
  expect((await downgrade()).err).toContain("warning: could not check a folder");
});
