/** Measures two sides in short rounds, since a machine's speed drifts by more than their difference. Each goes first in half of them. */
export async function takeTurns<Side>(
  sides: readonly Side[],
  rounds: number,
  measure: (side: Side) => Promise<number>,
): Promise<[number[], number[]]> {
  const results: [number[], number[]] = [[], []];
  for (let turn = 0; turn < 2 * rounds; turn++) {
    const at = [0, 1, 1, 0][turn % 4]!;
    results[at]!.push(await measure(sides[at]!));
  }
  return results;
}
