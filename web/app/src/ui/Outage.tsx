import type { ReactElement } from "react";
import type { Problem } from "../gen/local_pb";
import { useText } from "../text";
import { problemWords } from "../text/problem";
import { Button, Note, Time } from "./parts";

/** Why the controllers cannot be asked, and how old what is shown is. */
export default function Outage({ problem, at, again }: { problem: Problem; at?: number; again?: () => void }): ReactElement {
	const t = useText();
	const [what] = problemWords(problem, t);
	return (
		<div className="pad">
			<Note tone="warn">
				<strong>{what}.</strong> {at ? t.common.knownSince : t.common.notKnownHere} {at ? <Time ms={at} /> : null}
				{again !== undefined && (
					<div>
						<Button slim look="plain" icon="refresh" onClick={again}>
							{t.common.again}
						</Button>
					</div>
				)}
			</Note>
		</div>
	);
}
