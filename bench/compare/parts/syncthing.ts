/** Syncthing instances on loopback that know each other. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startProgram } from "../../support/comparison.ts";
import { call } from "../../support/http.ts";

export type Syncthing = {
  pid(): number;
  stop(): Promise<void>;
  start(): void;
  /** Sends a request to its REST API, and returns the text of the answer. */
  ask(method: string, path: string, body?: object): Promise<string>;
};

const address = (index: number): string => `tcp://127.0.0.1:${25_200 + index}`;
/** A Unix socket keeps requests out of the traffic on the loopback interface. */
const apiSocket = (home: string): string => join(home, "api.sock");
const switchedOff = [
  "globalAnnounceEnabled",
  "localAnnounceEnabled",
  "relaysEnabled",
  "natEnabled",
  "crashReportingEnabled",
  "startBrowser",
  "setLowPriority",
];

function configOf(
  index: number,
  home: string,
  ids: readonly string[],
  shared: string | undefined,
): string {
  const devices = ids.map((id) => `<device id="${id}"/>`).join("");
  return `<configuration version="36">
    ${shared === undefined ? "" : `<folder id="bench" path="${join(home, shared)}">${devices}</folder>`}
    ${ids.map((id, at) => `<device id="${id}"><address>${address(at)}</address></device>`).join("")}
    <gui enabled="${shared === undefined}"><address>${apiSocket(home)}</address><apikey>bench</apikey></gui>
    <options>
      <listenAddress>${address(index)}</listenAddress><urAccepted>-1</urAccepted><autoUpgradeIntervalH>0</autoUpgradeIntervalH>
      <reconnectionIntervalS>5</reconnectionIntervalS>${switchedOff.map((name) => `<${name}>false</${name}>`).join("")}
    </options>
  </configuration>`;
}

/** They share the directory `shared` of their homes from the start. Without one, they have no folder and serve their API. */
export function startSyncthings(
  homes: readonly string[],
  stack: AsyncDisposableStack,
  { shared, program = "syncthing" }: { readonly shared?: string; readonly program?: string },
): { readonly ids: string[]; readonly instances: Syncthing[] } {
  const ids = homes.map((home) => {
    mkdirSync(join(home, shared ?? ""), { recursive: true });
    // Versions 1 and 2 have different options for this, but read the same variable.
    const env = { ...process.env, STNODEFAULTFOLDER: "1" };
    const { stdout, stderr } = spawnSync(program, ["generate", "--home", home], {
      encoding: "utf8",
      env,
    });
    return /(?:[A-Z2-7]{7}-){7}[A-Z2-7]{7}/.exec(stdout + stderr)![0];
  });
  const instances = homes.map((home, index): Syncthing => {
    writeFileSync(join(home, "config.xml"), configOf(index, home, ids, shared));
    // without its monitor process, which would leave the real one running when it is killed
    const serve = () =>
      startProgram(stack, "env", ["STMONITORED=1", program, "serve", "--home", home]);
    let child = serve();
    const api = { socketPath: apiSocket(home), headers: { "x-api-key": "bench" } };
    const ask: Syncthing["ask"] = (method, path, body) =>
      call(api, `${method} /rest/${path}`, body && JSON.stringify(body));
    const stop = async (): Promise<void> => {
      child.kill("SIGTERM");
      await once(child, "exit");
    };
    return { pid: () => child.pid!, stop, start: () => void (child = serve()), ask };
  });
  return { ids, instances };
}
