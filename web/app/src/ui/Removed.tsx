import { type ReactElement, useEffect } from "react";
import type { Problem } from "../api/fault";
import { useText } from "../text";
import { saidOf } from "../text/said";
import { Mark } from "./Icon";

/** All that somebody sees who was revoked, or whose time in the mesh is over. */
export function Removed({ problem }: { problem: Problem }): ReactElement {
	const t = useText();
	const [what = problem.message, next] = saidOf(problem.said, t) ?? [];
	useEffect(() => {
		document.title = "warren";
	}, []);
	return (
		<main className="alone">
			<div className="card gate" role="alert">
				<Mark size={36} />
				<h1>{t.gate.removed}</h1>
				<p>
					<bdi>{what}</bdi> {next}
				</p>
			</div>
		</main>
	);
}
