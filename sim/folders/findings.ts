/** What the checks of a story have found, and how often each of them had something to check. */
export class Findings {
  readonly violations: Set<string>;
  readonly happened: Record<string, number> = {};

  constructor(violations = new Set<string>()) {
    this.violations = violations;
  }

  count(what: string): void {
    this.happened[what] = (this.happened[what] ?? 0) + 1;
  }
}
