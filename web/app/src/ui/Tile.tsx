import type { ReactElement, ReactNode } from "react";
import { Meter } from "./Meter";
import type { Tone } from "./parts";

/** A figure that leads to what is behind it. */
export function Tile(props: { to: string; what: string; big: ReactNode; ratio?: number; tone?: Tone; more?: ReactNode }): ReactElement {
	return (
		<a className="card tile" href={props.to}>
			<span className="what">{props.what}</span>
			<span className="big">{props.big}</span>
			{props.ratio !== undefined && <Meter ratio={props.ratio} tone={props.tone} />}
			<span className="more">{props.more}</span>
		</a>
	);
}
