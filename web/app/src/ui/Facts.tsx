import { Fragment, type ReactElement, type ReactNode } from "react";
import { Name } from "./parts";

export type Fact = [label: string, value: ReactNode];

/** Labels with values. Those without a value are left out, and a string is taken for a device's own word. */
export function Facts({ list }: { list: Fact[] }): ReactElement {
	return (
		<dl className="facts">
			{list
				.filter(([, value]) => value)
				.map(([label, value]) => (
					<Fragment key={label}>
						<dt>{label}</dt>
						<dd>{typeof value === "string" ? <Name className="whole">{value}</Name> : value}</dd>
					</Fragment>
				))}
		</dl>
	);
}
