/** Small components that all views use. */
import type { ComponentChildren, JSX } from "preact";
import type { Problem, Result } from "../../../../pages/shared/use-request.ts";

type Children = { readonly children?: ComponentChildren };

export function Section(
  props: Children & { readonly title: string; readonly actions?: ComponentChildren },
): JSX.Element {
  return (
    <section aria-label={props.title}>
      <header>
        <h2>{props.title}</h2>
        <div class="actions">{props.actions}</div>
      </header>
      {props.children}
    </section>
  );
}

type ButtonProps = {
  readonly text: string;
  /** What it acts on, for those who hear only the button. */
  readonly of?: string;
  readonly act: () => unknown;
};

export function Button({ text, of, act }: ButtonProps): JSX.Element {
  return (
    <button type="button" aria-label={of && `${text} ${of}`} onClick={() => void act()}>
      {text}
    </button>
  );
}

type RowProps = Children & {
  readonly title: ComponentChildren;
  readonly detail?: ComponentChildren;
};

/** An item of a `List`; its children are on the right. */
export function Row({ title, detail, children }: RowProps): JSX.Element {
  return (
    <li>
      <div>
        <bdi>{title}</bdi>
        <small>{detail}</small>
      </div>
      <div class="actions">{children}</div>
    </li>
  );
}

type ListProps = { readonly empty: ComponentChildren; readonly children: readonly JSX.Element[] };

export function List({ empty, children }: ListProps): JSX.Element {
  return children.length === 0 ? (
    <p class="panel">{empty}</p>
  ) : (
    <ul class="panel list">{children}</ul>
  );
}

const rowsShownMax = 8;

/** A `List` that folds away all but its first rows, so that what follows it stays in reach. */
export function ShortList({ empty, children }: ListProps): JSX.Element {
  const rest = children.slice(rowsShownMax);
  return (
    <>
      <List empty={empty}>{children.slice(0, rowsShownMax)}</List>
      {rest.length > 0 && (
        <details>
          <summary>{rest.length} more</summary>
          <List empty="">{rest}</List>
        </details>
      )}
    </>
  );
}

/** An error of the API with its hint; nothing without one. */
export function Failure({ problem, hint }: Problem): JSX.Element | null {
  if (problem === undefined) return null;
  return (
    <p role="alert" class="problem">
      {problem}
      <small>{hint}</small>
    </p>
  );
}

type LoadedProps<Reply> = {
  readonly result: Result<Reply>;
  readonly waiting?: string;
  readonly children: (reply: Reply) => JSX.Element;
};

export function Loaded<Reply>({ result, waiting, children }: LoadedProps<Reply>): JSX.Element {
  if (result.problem !== undefined) return <Failure {...result} />;
  return result.reply === undefined ? <p>{waiting ?? "Loading..."}</p> : children(result.reply);
}
