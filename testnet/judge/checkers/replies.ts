/** The models without a state: each reply is right or wrong whatever the order. */
import { cite, contradictionText } from "./contradiction.ts";
import { abridge, type Operation } from "./history.ts";

const textOf = (value: unknown): string => JSON.stringify(value ?? null);

export function checkEcho(operations: readonly Operation[]): string | undefined {
  const wrong = operations.find(({ outcome, input, output }) => {
    return outcome === "ok" && textOf(input) !== textOf(output);
  });
  return (
    wrong && contradictionText(`an echo returned ${abridge(textOf(wrong.output))}`, cite(wrong))
  );
}

export function checkUniqueIds(operations: readonly Operation[]): string | undefined {
  const generated = operations.filter(({ outcome }) => outcome === "ok");
  for (const [id, [first, second]] of Map.groupBy(generated, ({ output }) => textOf(output))) {
    if (second !== undefined)
      return contradictionText(
        `the id ${abridge(id)} was generated twice`,
        cite(first),
        cite(second),
      );
  }
  return undefined;
}
