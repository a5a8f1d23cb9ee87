import type { Verb } from "../../desk/desk";
import { changeQuery } from "../../lib/router";

/** The address decides whether the desktop is only watched, so a reload or Back never takes control. */
export function chooseVerb(verb: Verb): void {
	changeQuery({ view: verb === "view" ? "" : undefined });
}
