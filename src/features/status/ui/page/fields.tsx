/** The fields of dialogs. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

type FieldProps = {
  readonly label: string;
  readonly name: string;
  readonly value?: string | undefined;
};
const plainText = { autocomplete: "off", autocapitalize: "off", spellcheck: false } as const;

export function TextField(props: FieldProps & { readonly isOptional?: boolean }): JSX.Element {
  const { label, name, value, isOptional } = props;
  return (
    <label>
      {label}
      <input name={name} defaultValue={value} required={!isOptional} {...plainText} />
    </label>
  );
}

export function LinesField({ label, name, value }: FieldProps): JSX.Element {
  return (
    <label>
      {label}
      <textarea name={name} defaultValue={value} rows={5} {...plainText} />
    </label>
  );
}

export type Choice = readonly [value: string, text: string];

export function ChoiceField(
  props: FieldProps & { readonly choices: readonly Choice[] },
): JSX.Element {
  const select = useRef<HTMLSelectElement>(null);
  // only once, or showing an error would undo the user's choice
  useLayoutEffect(() => void (props.value && (select.current!.value = props.value)), []);
  return (
    <label>
      {props.label}
      <select ref={select} name={props.name} required>
        {props.choices.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}

export function RadioField(props: {
  readonly name: string;
  readonly choices: readonly Choice[];
}): JSX.Element {
  return (
    <>
      {props.choices.map(([value, text]) => (
        <label key={value} class="check">
          <input type="radio" name={props.name} value={value} required /> {text}
        </label>
      ))}
    </>
  );
}

export function CheckField(
  props: FieldProps & { readonly onChange?: (isChecked: boolean) => void },
): JSX.Element {
  const { label, name, onChange } = props;
  return (
    <label class="check">
      <input
        type="checkbox"
        name={name}
        onChange={(event) => onChange?.(event.currentTarget.checked)}
      />{" "}
      {label}
    </label>
  );
}
