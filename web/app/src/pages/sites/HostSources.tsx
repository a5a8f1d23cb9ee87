import type { ReactElement } from "react";
import { PolledBadge } from "../../agentless/parts";
import { useSources } from "../../api/sources";
import { href } from "../../lib/router";
import { Answer } from "../../ui/Answer";
import { Card, Name } from "../../ui/parts";
import { useText } from "./text";

const reveal = (e: HTMLElement | null): void => e?.scrollIntoView({ block: "nearest" });

/** The sources at the address of an adopted host, which is named with its site. They stay devices of their own. */
export function HostSources({ host }: { host: string }): ReactElement {
	const w = useText().hosts;
	return (
		<div ref={reveal}>
			<Card title={w.sourcesAt(host)} flush>
				<Answer of={useSources(host)} rows={1}>
					{(sources) =>
						sources.length === 0 ? (
							<p className="pad dim">{w.noSources}</p>
						) : (
							<ul className="log">
								{sources.map((s) => (
									<li key={s.device}>
										<div>
											<a href={href("devices", s.device)}>{s.source?.name}</a> <Name className="whole dim small">{[s.source?.kind, s.source?.target, s.reason].filter(Boolean).join(" · ")}</Name>
										</div>
										<PolledBadge state={s.state} />
									</li>
								))}
							</ul>
						)
					}
				</Answer>
			</Card>
		</div>
	);
}
