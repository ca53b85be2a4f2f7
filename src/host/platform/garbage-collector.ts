/** Garbage collection on demand. Node's modules are loaded late, since every command imports this one. */

/** A shorter command has allocated little, and a collection would add a tenth to its time. */
const collectAfterSeconds = 0.25;

export function exposeGarbageCollector(): NodeJS.GCFunction {
  const { setFlagsFromString } = process.getBuiltinModule("node:v8");
  setFlagsFromString("--expose-gc");
  const collect = process.getBuiltinModule("node:vm").runInNewContext("gc") as NodeJS.GCFunction;
  setFlagsFromString("--no-expose-gc");
  return collect;
}

function collectAtExit(): void {
  if (process.uptime() > collectAfterSeconds) exposeGarbageCollector()();
}

/**
 * `process.exit` waits for V8's compiler threads. If one of them finds the heap at its limit, it waits for the main thread to collect
 * garbage, and the process hangs forever (nodejs/node#54918). A last collection leaves them room.
 */
export function avoidExitDeadlock(): void {
  process.off("exit", collectAtExit).on("exit", collectAtExit);
}
