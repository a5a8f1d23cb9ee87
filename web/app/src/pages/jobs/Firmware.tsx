import type { CSSProperties, ReactElement } from "react";
import { api } from "../../api/clients";
import { problemOf } from "../../api/fault";
import { usePolled } from "../../api/polled";
import type { GetJobResponse } from "../../gen/job_pb";
import { hrefWith } from "../../lib/router";
import { among } from "../../search/query";
import { useText } from "../../text";
import { Answer } from "../../ui/Answer";
import { Badge, Card, Name } from "../../ui/parts";
import { useJobText } from "./text";
import { sharesOf } from "./versions";

/** The versions that a roll-out's sensors report now. Where not all of them are listed, those of all sensors of their sources. */
export function Firmware({ got, version, running }: { got: GetJobResponse; version: string; running: boolean }): ReactElement {
	const t = useText();
	const w = useJobText().firmware;
	const sources = [...new Set(got.results.map((r) => r.device.slice(r.device.indexOf(".") + 1)))].sort();
	const ids = got.more === 0 && got.results.length <= 1000 ? [...new Set(got.results.map((r) => r.node))].sort() : undefined;
	const answer = usePolled(
		["deviceSets", "versions", ids, sources],
		async (call) => {
			const count = (selector: string[]) => api.search.search({ selector, countBy: "firmware", onlyMany: true }, call);
			// A sensor may have been forgotten since.
			const own = ids && (await count(ids).catch((e: unknown) => (problemOf(e).kind === "not found" ? undefined : Promise.reject(e))));
			return { own: own !== undefined, counts: (own ?? (await count([among("source.name", sources)]))).counts };
		},
		{ every: running ? 2000 : 15_000, keep: true },
	);
	return (
		<Card title={w.title} actions={answer.data && <Name className="dim small">{answer.data.own ? w.ofJob : w.ofSources(sources.join(", "))}</Name>}>
			<Answer of={answer} rows={2}>
				{({ counts }) => {
					const { shares, each } = sharesOf(counts, version);
					const label = (name: string | undefined): string => (name === undefined ? w.others : name || t.state.unknown);
					const fill = (i: number) => ({ "--fill": i === 0 ? "var(--ok-dot)" : `var(--series-${[1, 0, 3, 7, 4][i - 1]})` }) as CSSProperties;
					return (
						<div className="versions-now">
							<div>
								<div className="squares" role="img" aria-label={shares.map((s) => `${label(s.version)}: ${s.count}`).join(", ")}>
									{shares.flatMap((s, i) => Array.from({ length: s.squares }, (_, n) => <span key={`${i} ${n}`} className={i === 0 ? "" : "behind"} style={fill(i)} />))}
								</div>
								{each > 1 && <p className="dim small">{w.each(each)}</p>}
							</div>
							<ul>
								{shares.map((s, i) => (
									<li key={i}>
										<span className={`swatch ${i === 0 ? "" : "behind"}`} style={fill(i)} />
										<a href={hrefWith("devices", { class: "sensor", source: sources.length === 1 ? sources[0] : undefined, ...(s.version === undefined ? { by: "firmware" } : { firmware: s.version }) })}>
											<Name>{label(s.version)}</Name>
										</a>
										{i === 0 && <Badge>{w.target}</Badge>}
										<strong className="num">{s.count}</strong>
									</li>
								))}
							</ul>
						</div>
					);
				}}
			</Answer>
		</Card>
	);
}
