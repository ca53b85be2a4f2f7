/** The bad states that users meet most: how each comes about, what `status` must say, and the ways out that it offers. */
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { joinFolder, treeOf, write } from "../../../../harness/folder-of-test.ts";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { dataDirPaths } from "../../../../src/host/data-dir/data-dir.ts";
import { storeFiles } from "../../../../src/host/store/store-folder.ts";
import { soon } from "../../../support/named-daemons.ts";
import { echo, httpProgram, tcpProgram } from "../../programs/services/fixture.ts";
import { diskBytes, type Equipment, type Home } from "./home.ts";
import type { Paste } from "./user.ts";

/** Pastes the one printed command that contains these words, and returns its output. */
export type Follow = (words: string, how?: Paste) => Promise<string>;
export type WayOut = (follow: Follow) => Promise<unknown>;

export type BadState = {
  readonly needs?: readonly Equipment[];
  /** The member whose user asks, if that is not bob. */
  readonly seenOn?: string;
  /** The cause, in words that the user would look for. */
  readonly says: RegExp;
  /** Prepares a healthy home. The state is then entered again for each way out. */
  story(home: Home): Promise<Story> | Story;
};
export type Story = { enter(): unknown; readonly waysOut: readonly WayOut[] };

const MiB = 1024 * 1024;
const yes = { answers: ["y"] };

const kill = (home: Home, name: string): Promise<void> => home.daemons.get(name)!.kill();

async function restart(home: Home, name: string): Promise<void> {
  await home.stop(name);
  await home.start(name);
}

async function ticketOf({ run }: Home, flag = "--admin"): Promise<string> {
  return (JSON.parse(await run("ann", `--json invite ${flag}`)) as { ticket: string }).ticket;
}

/** A daemon that a printed command starts has no flags, and must stay on loopback too. */
async function stayOnLoopback({ run }: Home): Promise<void> {
  await run("bob", "config set network.mdns false");
  await run("bob", "config set network.listen /ip4/127.0.0.1/tcp/0");
}

/** bob forwards a port to a service of the member. */
async function useServiceOf(home: Home, name: string): Promise<void> {
  const { address } = await tcpProgram(echo);
  await home.run(name, `service expose wiki --tcp ${address} --allow all`);
  await home.untilPrints("bob", "service ls", "wiki");
  await home.run("bob", "service forward wiki --listen 127.0.0.1:0");
}

/** A script that fails while its file of errors exists. */
function fragileScript({ folder }: Home, name: string) {
  const flag = join(folder, `${name}.broken`);
  return {
    words: ["--", "sh", "-c", 'if [ -e "$0" ]; then echo "no such host" >&2; exit 3; fi', flag],
    break: () => writeFileSync(flag, ""),
    repair: () => rmSync(flag),
  };
}

export const removed: BadState = {
  needs: ["nas", "council"],
  says: /this node was removed/i,
  story: async (home) => {
    await stayOnLoopback(home);
    await useServiceOf(home, "nas");
    return {
      enter: async () => {
        await home.run("ann", "members remove bob --yes");
        await home.untilPrints("bob", "members", /failed[^]*failed/);
      },
      waysOut: [
        () => home.run("ann", "members readmit bob"),
        async (follow) => {
          await follow(" down");
          await follow(" leave", yes);
          await follow(" join", { answers: [await ticketOf(home)] });
          await home.start("bob");
          await home.untilPrints("bob", "namespace join @pay", "ready");
          await joinFolder(home.daemons.get("bob")!, "notes", home.paths["bob"]!);
          await home.run("ann", "council voters main ann,bob,nas");
        },
      ],
    };
  },
};

export const voterRemoved: BadState = {
  needs: ["nas", "council"],
  says: /council main still includes nas/,
  story: (home) => ({
    enter: async () => {
      await home.stop("nas");
      await home.run("ann", "members remove nas --yes");
    },
    waysOut: [(follow) => follow("council voters")],
  }),
};

export const fullDisk: BadState = {
  needs: ["disk"],
  says: /disk is full/,
  story: (home) => ({
    enter: async () => {
      home.disk!.leave(0);
      home.save("ann", { "large.txt": "x".repeat(900) });
      await home.work("ann");
      await expect
        .poll(() => home.output("bob", "kv put filler", "x".repeat(200_000)), soon)
        .toMatch(/disk/);
    },
    waysOut: [
      async (follow) => {
        await follow("usage");
        home.disk!.leave(diskBytes);
      },
    ],
  }),
};

export const nearlyFullDisk: BadState = {
  needs: ["disk"],
  says: /disk .* nearly full/,
  story: ({ disk }) => ({
    enter: () => disk!.leave(40 * MiB),
    waysOut: [async () => disk!.leave(diskBytes)],
  }),
};

export const crashed: BadState = {
  says: /no daemon answers/,
  story: async (home) => {
    await stayOnLoopback(home);
    return {
      enter: () => kill(home, "bob"),
      waysOut: [(follow) => follow(" up", { until: /bob/ })],
    };
  },
};

export const lockedKey: BadState = {
  says: /keys .* locked.*passphrase/,
  story: async (home) => {
    await stayOnLoopback(home);
    return {
      enter: async () => {
        await home.stop("bob");
        await runPiped(["passphrase", "set"], home.dataDirOf("bob"), "open sesame\n");
      },
      waysOut: [(follow) => follow(" up", { answers: ["open sesame"] })],
    };
  },
};

export const invalidConfig: BadState = {
  says: /config\.toml.*mnds/,
  story: async (home) => {
    await stayOnLoopback(home);
    const { config } = dataDirPaths(home.dataDirOf("bob"));
    const valid = readFileSync(config, "utf8");
    return {
      enter: async () => {
        await home.stop("bob");
        writeFileSync(config, valid.replace(/^mdns/m, "mnds"));
        await expect(home.start("bob")).rejects.toThrow("BAD_CONFIG");
      },
      waysOut: [
        (follow) => {
          writeFileSync(config, valid);
          return follow(" up");
        },
      ],
    };
  },
};

/** To bob, members that are paused look as if his cable were pulled: nothing is refused, and nothing answers. */
export const noNetwork: BadState = {
  needs: ["nas", "council"],
  says: /this node is alone/i,
  story: async (home) => {
    await useServiceOf(home, "nas");
    const signal = (name: NodeJS.Signals): void => {
      for (const other of ["ann", "nas"]) home.daemons.get(other)!.signal(name);
    };
    return {
      enter: async () => {
        signal("SIGSTOP");
        await home.untilPrints("bob", "members", /failed[^]*failed/);
      },
      waysOut: [
        async (follow) => {
          await follow("doctor", { exitCode: 1 });
          signal("SIGCONT");
        },
      ],
    };
  },
};

export const memberOff: BadState = {
  needs: ["nas"],
  says: /nas has failed.*run on ann/,
  story: async (home) => {
    await useServiceOf(home, "nas");
    return {
      enter: () => kill(home, "nas"),
      waysOut: [
        () => home.start("nas"),
        async (follow) => {
          await follow("members remove", { ...yes, on: "ann" });
          await home.run("bob", "service forward wiki --remove");
        },
      ],
    };
  },
};

export const memberReplaced: BadState = {
  needs: ["nas"],
  seenOn: "ann",
  says: /nas.* has failed/,
  story: (home) => ({
    enter: async () => {
      await kill(home, "nas");
      await home.start("new-nas", ["--name", "nas", "--join", await ticketOf(home)]);
    },
    waysOut: [
      async (follow) => {
        await follow("members remove", yes);
        await home.run("new-nas", "kv put still-a-member yes --copies 2");
      },
    ],
  }),
};

export const noMajority: BadState = {
  needs: ["nas", "council"],
  says: /council main has no majority/,
  story: async (home) => {
    await home.run("bob", "cas put leader bob");
    const stillDecides = () => home.untilPrints("bob", "cas get leader", /^bob/);
    return {
      enter: () => Promise.all([home.stop("ann"), home.stop("nas")]),
      waysOut: [
        async () => {
          await Promise.all([home.start("ann"), home.start("nas")]);
          await stillDecides();
        },
        async (follow) => {
          await follow("council recover", yes);
          await stillDecides();
          await Promise.all([home.start("ann"), home.start("nas")]);
        },
      ],
    };
  },
};

export const wrongClock: BadState = {
  needs: ["clock"],
  says: /clock is .* behind/,
  story: (home) => ({
    enter: async () => {
      await home.stop("bob");
      home.clock!.setClock(-2);
      await home.start("bob");
      await home.work("ann");
    },
    waysOut: [async () => home.clock!.setClock(0)],
  }),
};

export const directoryGone: BadState = {
  says: /folder notes: .*(missing|not exist)/i,
  story: (home) => {
    let moves = 0;
    const away = (): string => join(home.folder, `elsewhere ${moves}`);
    return {
      enter: async () => {
        await home.run("bob", "sync --folder notes");
        moves++;
        renameSync(home.notesOf("bob"), away());
        await home.attempt("bob", "sync --folder notes --timeout 1s");
      },
      waysOut: [
        async () => renameSync(away(), home.notesOf("bob")),
        (follow) => {
          home.paths["bob"] = away();
          return follow("folder join", { choices: { DIRECTORY: away() } });
        },
        (follow) => {
          mkdirSync(home.notesOf("bob"));
          return follow("--rejoin", yes);
        },
        async (follow) => {
          await follow("folder leave", yes);
          await joinFolder(home.daemons.get("bob")!, "notes", home.notesOf("bob"));
        },
      ],
    };
  },
};

export const massDeletion: BadState = {
  says: /deletion of 200 files/,
  story: async (home) => {
    const photos = Array.from({ length: 200 }, (_, index) => `photo-${index}`);
    home.save("bob", Object.fromEntries(photos.map((name) => [name, name])));
    await home.expectAllData();
    return {
      enter: () => {
        for (const name of photos) rmSync(join(home.notesOf("bob"), name));
      },
      waysOut: [
        (follow) => follow("folder restore", yes),
        async (follow) => {
          await follow("--deletions", yes);
          await expect.poll(() => treeOf(home.notesOf("ann")), soon).not.toHaveProperty(photos[0]!);
          for (const name of photos) delete home.files[name];
        },
      ],
    };
  },
};

export const conflict: BadState = {
  says: /1 conflict: "plan/,
  story: (home) => ({
    enter: async () => {
      await home.stop("bob");
      for (const name of ["ann", "bob"]) write(home.notesOf(name), { "plan.txt": `${name}\n` });
      await home.untilPrints("ann", "sync --folder notes --timeout 1s", /bob/);
      await home.start("bob");
      await home.untilPrints("bob", "folder conflicts notes", "plan.conflict");
    },
    waysOut: [
      async (follow) => {
        const [copy] = /plan\.conflict\S+/.exec(await follow("folder conflicts"))!;
        const paths = ["plan.txt", copy].map((name) => join(home.notesOf("bob"), name));
        const lines = paths.map((path) => readFileSync(path, "utf8")).toSorted();
        expect(lines).toEqual(["ann\n", "bob\n"]);
        home.save("bob", { "plan.txt": lines.join("") });
        rmSync(paths[1]!);
      },
    ],
  }),
};

export const folderPaused: BadState = {
  says: /folder notes: it is paused/,
  story: (home) => ({
    enter: async () => {
      await home.run("bob", "folder pause notes");
      await home.work("ann");
    },
    waysOut: [(follow) => follow("folder resume")],
  }),
};

export const portInUse: BadState = {
  says: /another program is listening on 127/,
  story: async (home) => {
    const other = await tcpProgram(echo);
    return {
      enter: async () => {
        await home.run("bob", `config set metrics.listen ${other.address}`);
        await restart(home, "bob");
      },
      waysOut: [async () => other.stop()],
    };
  },
};

export const serviceDown: BadState = {
  says: /service blog fails its health check/,
  story: async (home) => {
    const { address, server, stop } = await httpProgram((_request, response) => response.end());
    await home.run(
      "bob",
      `service expose blog --tcp ${address} --http --allow ann --health http:/`,
    );
    return {
      enter: stop,
      waysOut: [
        async () => server.listen(Number(address.split(":")[1]), "127.0.0.1"),
        (follow) => follow("service rm"),
      ],
    };
  },
};

export const hookFailing: BadState = {
  says: /hook deploy is failing/,
  story: async (home) => {
    const script = fragileScript(home, "hook");
    await home.run("bob", "on change --name deploy", ...script.words);
    return {
      enter: () => {
        script.break();
        return home.work("bob");
      },
      waysOut: [
        async (follow) => {
          expect(await follow("logs")).toContain("no such host");
          script.repair();
        },
      ],
    };
  },
};

export const scheduleFailing: BadState = {
  says: /schedule backup: /,
  story: async (home) => {
    const script = fragileScript(home, "schedule");
    await home.run("bob", "schedule add backup --every 1d", ...script.words);
    return {
      enter: () => {
        script.break();
        return home.attempt("bob", "schedule run backup");
      },
      waysOut: [
        async (follow) => {
          expect(await follow("logs", { on: "bob" })).toContain("no such host");
          script.repair();
          await follow("schedule run", { on: "bob" });
        },
      ],
    };
  },
};

async function startKeeper(home: Home, quota: string): Promise<void> {
  await home.run("vps", `config set keeper.quota ${quota}`);
  await home.start("vps", ["--name", "vps", "--join", await ticketOf(home, "--untrusted")]);
  await home.untilPrints("ann", "members", "vps");
}

export const keeperOff: BadState = {
  says: /vps has failed/,
  story: async (home) => {
    await startKeeper(home, "1GiB");
    await home.run("ann", "keeper add notes vps");
    await home.run("ann", "network root-key");
    await home.run("ann", "sync --folder notes --with vps");
    return {
      enter: () => kill(home, "vps"),
      waysOut: [() => home.start("vps"), (follow) => follow("members remove", yes)],
    };
  },
};

export const keeperWithoutRoom: BadState = {
  seenOn: "ann",
  says: /keeper vps of notes: .*(room|quota)/,
  story: async (home) => {
    await startKeeper(home, "0");
    return {
      enter: () => home.run("ann", "keeper add notes vps"),
      waysOut: [
        async (follow) => {
          await follow("config set", { on: "vps", choices: { SIZE: "1GiB" } });
          await follow("config reload", { on: "vps" });
        },
      ],
    };
  },
};

export const quotaUsedUp: BadState = {
  says: /@pay uses .* of 1(\.0)? MiB/,
  story: (home) => ({
    enter: async () => {
      await home.run("ann", "namespace quota @pay 1MiB");
      for (let index = 0; index < 10; index++)
        await home.run("bob", `kv put -n @pay scan-${index}`, "x".repeat(100_000));
    },
    waysOut: [(follow) => follow("namespace quota", { choices: { SIZE: "1GiB" } })],
  }),
};

export const overwritten: BadState = {
  says: /erased this node's changes to the key "购物 list"/,
  story: (home) => {
    const key = "购物 list";
    const endsAs = async (value: string): Promise<void> => {
      for (const name of ["ann", "bob"])
        await expect.poll(() => home.output(name, "kv get", key), soon).toBe(`${value}\n`);
    };
    let round = 0;
    return {
      enter: async () => {
        await home.stop("ann");
        await home.run("bob", "kv put", key, `milk ${++round}`);
        await home.stop("bob");
        await home.start("ann");
        await home.run("ann", "kv put", key, `tea ${round}`);
        await home.start("bob");
      },
      waysOut: [
        (follow) => follow("kv undo").then(() => endsAs("milk 1")),
        (follow) => follow("dismiss", yes).then(() => endsAs("tea 2")),
      ],
    };
  },
};

export const olderDaemon: BadState = {
  says: /daemon still runs/,
  story: async (home) => {
    await stayOnLoopback(home);
    return {
      enter: async () => {
        await home.stop("bob");
        home.builds["bob"] = buildRelease(lastRelease);
        await home.start("bob");
      },
      waysOut: [(follow) => follow(" down").then(() => follow(" up"))],
    };
  },
};

export const damagedStore: BadState = {
  says: /store was damaged/,
  story: async (home) => {
    const value = "a-value-that-occurs-nowhere-else";
    await home.run("bob", `kv put rare ${value} --copies 1`);
    home.keys.set("rare", `${value}\n`);
    const { store } = dataDirPaths(home.dataDirOf("bob"));
    return {
      enter: async () => {
        await home.stop("bob");
        for (const path of storeFiles(store)) {
          const content = readFileSync(path, "latin1").replaceAll(value, `~${value.slice(1)}`);
          writeFileSync(path, content, "latin1");
        }
        await home.start("bob");
      },
      waysOut: [(follow) => follow("dismiss", yes)],
    };
  },
};
