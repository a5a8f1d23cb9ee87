import { type ReactElement, useState } from "react";
import type { LiveFrame } from "../../gen/live_pb";
import type { Device } from "../../gen/local_pb";
import { href } from "../../lib/router";
import { stateOf } from "../../lib/state";
import { figure } from "../../lib/units";
import { Meter } from "../../ui/Meter";
import { Button, Card, Empty, Fault, Loading, Name, Search, Time } from "../../ui/parts";
import { useFrames } from "./frames";
import { Processes } from "./Processes";
import { useText } from "./text";

/** What a machine does right now, straight from the machine. */
export function Live({ device: d }: { device: Device }): ReactElement {
	const t = useText();
	const [paused, setPaused] = useState(false);
	const [filter, setFilter] = useState("");
	const offline = stateOf(d) === "offline";
	const { frame, error } = useFrames(d.id, !paused && !offline);
	if (offline) {
		return (
			<Card flush>
				<Empty icon="gauge" title={t.live.offline} action={<a href={href("devices", d.id, "charts")}>{t.charts.title}</a>}>
					{t.live.offlineHint}
				</Empty>
			</Card>
		);
	}
	if (error !== undefined) {
		return <Fault error={error} />;
	}
	if (frame === undefined) {
		return <Loading />;
	}
	return (
		<div className="stack">
			<Totals frame={frame} />
			<div className="bar">
				<Search value={filter} set={setFilter} label={t.live.filter} />
				<span className="dim small live-age">
					<Time ms={Number(frame.time)} />
				</span>
				<Button onClick={() => setPaused(!paused)}>{paused ? t.live.resume : t.live.pause}</Button>
			</div>
			<Processes device={d.id} frame={frame} filter={filter} />
		</div>
	);
}

function Totals({ frame: f }: { frame: LiveFrame }): ReactElement {
	const t = useText();
	const { decimal } = t.common;
	const { panels, metrics } = t.charts;
	const share = (used: number, total: number): string => `${figure(used, "bytes", decimal)} / ${figure(total, "bytes", decimal)}`;
	const cores = f.cores.map((c) => figure(c, "ratio", decimal));
	return (
		<div className="tiles live-totals">
			<div className="card tile">
				<span className="what">{panels.cpu}</span>
				<span className="big">{figure(f.cpu, "ratio", decimal)}</span>
				<span className="cores" role="img" aria-label={`${t.live.byCore}: ${cores.join(", ")}`} title={`${t.live.byCore}: ${cores.join(", ")}`}>
					{f.cores.map((ratio, i) => (
						<Meter key={i} ratio={ratio} />
					))}
				</span>
				{f.load.length > 0 && <span className="more">{`${panels.load}: ${f.load.map((l) => figure(l, "number", decimal)).join(" · ")}`}</span>}
			</div>
			<div className="card tile">
				<span className="what">{panels.memory}</span>
				<span className="big">{figure(f.memoryUsed / f.memoryTotal, "ratio", decimal)}</span>
				<Meter ratio={f.memoryUsed / f.memoryTotal} />
				<span className="more">{share(f.memoryUsed, f.memoryTotal)}</span>
				{f.swapTotal > 0 && <span className="more">{`${panels.swap}: ${share(f.swapUsed, f.swapTotal)}`}</span>}
			</div>
			<Rates
				headers={[t.live.disk, metrics.disk_read_bytes_per_second, metrics.disk_written_bytes_per_second]}
				rows={f.disks.map((x) => [x.name, x.readRate, x.writeRate])}
				none={t.live.noDisks}
			/>
			<Rates headers={[panels.network, t.network.received, t.network.sent]} rows={f.interfaces.map((x) => [x.name, x.receiveRate, x.sendRate])} none={t.live.noInterfaces} />
		</div>
	);
}

/** The four busiest, in the machine's order so that rows stay in place. */
function Rates({ headers, rows, none }: { headers: string[]; rows: [string, number, number][]; none: string }): ReactElement {
	const { decimal } = useText().common;
	if (rows.length === 0) {
		return (
			<div className="card tile rates">
				<span className="what">{headers[0]}</span>
				<span className="dim small">{none}</span>
			</div>
		);
	}
	const busiest = rows.toSorted((a, b) => b[1] + b[2] - a[1] - a[2]).slice(0, 4);
	return (
		<div className="card tile rates">
			<table className="small num">
				<thead>
					<tr>
						{headers.map((h) => (
							<th key={h} className="what">
								{h}
							</th>
						))}
					</tr>
				</thead>
				<tbody>
					{rows
						.filter((row) => busiest.includes(row))
						.map(([name, inward, outward]) => (
							<tr key={name}>
								<td>
									<Name>{name}</Name>
								</td>
								<td>{figure(inward, "rate", decimal)}</td>
								<td>{figure(outward, "rate", decimal)}</td>
							</tr>
						))}
				</tbody>
			</table>
		</div>
	);
}
