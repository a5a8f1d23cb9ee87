import type { ReactElement, ReactNode } from "react";
import { problemOf } from "../api/fault";
import type { Polled } from "../api/polled";
import { useText } from "../text";
import { Details, Fault, Loading, Note, Time } from "./parts";

/** Shows what controllers answered; while they do not, the last answer with its age. */
export function Answer<T>(props: { of: Polled<T>; rows?: number; children: (data: T) => ReactNode }): ReactElement {
	const { data, error, at } = props.of;
	return (
		<>
			{error !== undefined && (
				<div className="unanswered">
					<Unanswered error={error} at={at} />
				</div>
			)}
			{data !== undefined ? props.children(data) : error === undefined && <Loading rows={props.rows} />}
		</>
	);
}

function Unanswered({ error, at }: { error: unknown; at: number }): ReactElement {
	const t = useText();
	const problem = problemOf(error);
	if (problem.kind !== "unavailable") {
		return <Fault error={error} />;
	}
	return (
		<Note tone="warn">
			<strong>{t.fleet.unavailable}.</strong> {at > 0 ? t.common.knownSince : t.common.notKnownHere} {at > 0 && <Time ms={at} />}
			<Details>
				<bdi>{problem.message}</bdi>
			</Details>
		</Note>
	);
}
