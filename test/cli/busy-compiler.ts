/** Preloaded into a command. When that exits, V8 is compiling in the background, and the heap is over its limit. */
import { setFlagsFromString } from "node:v8";
import { runInThisContext } from "node:vm";
import { exposeGarbageCollector } from "../../src/host/platform/garbage-collector.ts";

process.uptime = () => 60;
process.on("exit", () => {
  setFlagsFromString("--allow-natives-syntax");
  setFlagsFromString("--optimize-on-next-call-optimizes-to-maglev");
  const optimizers = Array.from({ length: 24 }, (_, index) =>
    runInThisContext(`{
      const input = { x: 1, f: Math.sin };
      const large = (a) => { let sum = ${index}; ${"sum += a.x + a.f(sum);".repeat(1_000)} return sum; };
      %PrepareFunctionForOptimization(large);
      large(input);
      large(input);
      () => { %OptimizeFunctionOnNextCall(large, "concurrent"); large(input); };
    }`),
  );
  exposeGarbageCollector()();
  for (const optimize of optimizers) optimize();
  Object.assign(globalThis, { ballast: new ArrayBuffer(120 * 2 ** 20) });
});
