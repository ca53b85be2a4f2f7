/** Positions on a map, in CSS pixels from its top left corner. */

export type Place = { readonly x: number; readonly y: number };
export type Area = Place & { readonly width: number; readonly height: number };

export function center({ x, y, width, height }: Area): Place {
  return { x: x + width / 2, y: y + height / 2 };
}
