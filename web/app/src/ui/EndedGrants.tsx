import type { ReactElement } from "react";
import { useText } from "../access/text";
import { Note } from "./parts";

/** How the node begins its note on each grant that a change removes. */
const prefix = "this change also removes a grant that has ended: ";

/** Lists the ended grants that leave the policy, out of the notes of a dry run. */
export function EndedGrants({ notes }: { notes: string[] }): ReactElement | null {
	const t = useText();
	const grants = notes.filter((note) => note.startsWith(prefix)).map((note) => note.slice(prefix.length));
	if (grants.length === 0) return null;
	return (
		<Note>
			<details>
				<summary>{t.access.endedGrants(grants.length)}</summary>
				{[...new Set(grants)].map((grant) => (
					<p key={grant} className="small">
						<bdi>{grant}</bdi>
					</p>
				))}
			</details>
		</Note>
	);
}
