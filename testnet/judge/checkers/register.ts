import { cite, citeImpossibleWrite, contradictionText } from "./contradiction.ts";
import type { Operation } from "./history.ts";
import { findConflict } from "./register-conflict.ts";

/** Returns why the operations of one key are not linearizable. Throws `TOO_LARGE` without a verdict. */
export function checkRegister(operations: readonly Operation[]): string | undefined {
  const conflict = findConflict(operations);
  if (conflict === undefined) return undefined;
  const { reader, writer } = conflict;
  if (conflict.kind === "unwritten") {
    const headline = `a ${reader.name} found a value that nobody had written`;
    return contradictionText(headline, citeImpossibleWrite(writer), cite(reader));
  }
  if (conflict.kind === "unordered") {
    return contradictionText(
      conflict.others === undefined
        ? `no order of the many earlier operations explains this ${reader.name}`
        : "no order of these operations explains their results",
      cite(writer, "wrote the value"),
      (conflict.others ?? []).flatMap((other) => cite(other)),
      cite(reader, "found the value, which is impossible here"),
    );
  }
  const { newer, witness } = conflict;
  const old = writer === undefined ? "the initial value" : "the old value";
  return contradictionText(
    `stale ${reader.name}: the value had already been replaced`,
    cite(writer, "wrote the old value"),
    cite(witness, "saw the old value"),
    cite(newer, newer.name === "read" ? "saw a newer value" : `replaced ${old}`),
    cite(reader, `began after that, but found ${old}`),
  );
}
