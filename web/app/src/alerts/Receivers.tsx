import type { ReactElement } from "react";
import { useStatus } from "../api/queries";
import { href } from "../lib/router";
import { useText } from "../text";
import { problemWords } from "../text/problem";
import { Note } from "../ui/parts";

const ofDelivery = new Set(["receiver-failing", "alerts-unrouted", "own-unrouted", "notify-impaired"]);

/** Warns while alerts do not reach those who should get them. */
export function DeliveryProblems(): ReactElement {
	const t = useText();
	const problems = useStatus().data?.problems.filter((p) => ofDelivery.has(p.code)) ?? [];
	return (
		<>
			{problems.map((p) => (
				<Note key={`${p.code} ${p.args}`} tone="warn">
					<a href={href("alerts", "receivers")}>
						<bdi>{problemWords(p, t)[0]}</bdi>
					</a>
				</Note>
			))}
		</>
	);
}
