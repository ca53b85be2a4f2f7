/** Warns the program that uses the library: by a process warning in Node, and on the console in browsers. */
export function emitWarning(message: string, code: `COTERIE_${string}`): void {
  if (typeof globalThis.process?.emitWarning === "function")
    globalThis.process.emitWarning(message, { type: "CoterieWarning", code });
  else console.warn(`CoterieWarning: ${message}`);
}
