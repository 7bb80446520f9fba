/** The errors of a form. */

/** A message for each field that has an error. */
export type Errors = Partial<Record<string, string>>;

/** Keeps the fields whose check has returned a message. */
export function errorsOf(checks: Record<string, string | false | undefined>): Errors {
  return Object.fromEntries(Object.entries(checks).filter((entry): entry is [string, string] => !!entry[1]));
}
