import type { ReactElement } from "react";
import { Details } from "./parts";

/** Where a node's sentence goes on with the error of its call to the controllers. */
const causeOfOutage = /(?:^|:\s|\s\()(no controller (?:answers|leads).*?)\)?\.?$/s;

/** A sentence that a node has put into an answer. The error that it may end in stands under Details. */
export function NodeText({ text }: { text: string }): ReactElement {
	const cause = causeOfOutage.exec(text);
	return cause === null ? (
		<bdi className="sentence">{text}</bdi>
	) : (
		<>
			{cause.index > 0 && <bdi className="sentence">{text.slice(0, cause.index)}.</bdi>}
			<Details>{cause[1]}</Details>
		</>
	);
}
