/** The router's process. It is apart from the tester, so that checking a history delays no message. */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { openSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import type { CommandContext } from "../../../../src/cli/context.ts";
import { readInput } from "../../../../src/cli/input.ts";
import { toCoterieError } from "../../../../src/core/errors.ts";
import { identify } from "../../../../src/host/process/process-tree.ts";
import { sharedAddress } from "../../../lab/processes/launch.ts";
import { runReaper } from "../../../lab/processes/reaper.ts";
import { changeRecord, readRecord } from "../../../lab/record/testnet.ts";
import {
  type RouterAnswer,
  type RouterCall,
  routerSocketPath,
} from "../../../lab/processes/router-control.ts";
import type { RouterSettings } from "../settings.ts";
import { Router } from "./router.ts";

const callBytesMax = 4_096;

/** `settings` is JSON. The process is also the testnet's reaper, which saves the memory of another. */
export async function runRouter(
  call: CommandContext,
  settings: string,
  { dir }: { readonly dir: string },
): Promise<void> {
  const router = new Router(dir, JSON.parse(settings) as RouterSettings, call.io.env);
  // Nobody reads this process's stderr, so the tester reports errors such as a full disk.
  process.removeAllListeners("uncaughtException").on("uncaughtException", (error) => {
    router.halt("inconclusive", `the router failed: ${toCoterieError(error).message}`);
  });
  const token = randomUUID();
  const serve = (socket: Socket): void => {
    socket.on("error", () => undefined); // The caller was interrupted.
    void answer(router, socket, token).then((result) => socket.end(JSON.stringify(result)));
  };
  const server = createServer({ allowHalfOpen: true }, serve);
  await once(server.listen(0, sharedAddress), "listening");
  if (readRecord(dir).record.netns !== undefined) {
    const path = routerSocketPath(openSync(dir, "r"));
    await once(createServer({ allowHalfOpen: true }, serve).listen(path), "listening");
  }
  const { port } = server.address() as AddressInfo;
  const self = identify(process.pid)!;
  changeRecord(dir, (record) => ({
    ...record,
    id: randomUUID(),
    reaper: self,
    router: { process: self, port, token },
  }));
  await runReaper(call, { dir });
}

async function answer(router: Router, socket: Socket, token: string): Promise<RouterAnswer> {
  try {
    const bytes = await readInput(
      socket.iterator({ destroyOnReturn: false }),
      callBytesMax,
      "a call",
    );
    const call = JSON.parse(Buffer.from(bytes).toString()) as RouterCall;
    if (call.token !== token) return { error: "it belongs to another testnet" };
    return { value: await router[call.method](call.argument as never) };
  } catch (error) {
    return { error: toCoterieError(error).message };
  }
}
