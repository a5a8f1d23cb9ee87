import { type CSSProperties, type ReactElement, useCallback, useMemo, useState } from "react";
import { iconOfClass, polledState, toneOfPolled } from "../../agentless/model";
import type { MapNode, SiteMap } from "../../gen/map_pb";
import type { Site } from "../../gen/site_pb";
import { href } from "../../lib/router";
import { plain } from "../../text/said";
import { Answer } from "../../ui/Answer";
import { Icon } from "../../ui/Icon";
import { More } from "../../ui/More";
import { Card, Dot, Name } from "../../ui/parts";
import { boxHeight, layoutOf } from "./layout";
import { useMap } from "./queries";
import { useText } from "./text";

/** How a site's devices are connected. A site without any that are polled has no map. */
export function Topology({ site }: { site: Site }): ReactElement | null {
	const w = useText().map;
	const map = useMap(site.label);
	if (map.data === undefined ? map.error === undefined : map.data.nodes.length === 0) {
		return null;
	}
	return (
		<Card title={w.title} flush>
			<Answer of={map}>{(data) => <Drawing map={data} confirmed={map.error === undefined} />}</Answer>
		</Card>
	);
}

function Drawing({ map, confirmed }: { map: SiteMap; confirmed: boolean }): ReactElement {
	const t = useText();
	const w = t.map;
	const [room, setRoom] = useState(0);
	const measured = useCallback((box: HTMLDivElement) => {
		const sizes = new ResizeObserver(() => setRoom(box.clientWidth));
		sizes.observe(box);
		return () => sizes.disconnect();
	}, []);
	const { width, height, boxWidth, boxes, wires, loops, loose } = useMemo(() => layoutOf(map.nodes, map.links, room), [map, room]);
	const names = new Map(map.nodes.map((n) => [n.id, n.name || n.id]));
	const end = (id: string, port: string): string => plain(names.get(id) ?? id) + (port && ` (${plain(port)})`);
	return (
		<div className="body stack">
			<div ref={measured} className="scroll-x">
				{boxes.length > 0 && (
					<div className="topology" style={{ width, height }}>
						<svg width={width} height={height} role="img" aria-label={w.describe(boxes.length, map.links.length)}>
							<path d={wires.join("")} />
							<path d={loops.join("")} className="loop" />
						</svg>
						<ul>
							{boxes.map(({ node, x, y, port }) => (
								<Device key={node.id} node={node} port={port} confirmed={confirmed} style={{ left: x, top: y, width: boxWidth, height: boxHeight }} />
							))}
						</ul>
					</div>
				)}
			</div>
			{loops.length > 0 && <p className="dim small">{w.loops}</p>}
			{loose.length > 0 && (
				<>
					<p className="dim small">{boxes.length > 0 ? w.loose : w.noLinks}</p>
					<ul className="topology-loose">
						{loose.map((node) => (
							<Device key={node.id} node={node} confirmed={confirmed} />
						))}
					</ul>
				</>
			)}
			{map.links.length > 0 && (
				<details className="fold">
					<summary>{w.asList}</summary>
					<More rows={map.links} first={200}>
						{(links) => (
							<ul>
								{links.map((l, i) => (
									<li key={i}>
										<Name className="whole">{end(l.from, l.fromPort)}</Name> – <Name className="whole">{end(l.to, l.toPort)}</Name>{" "}
										<span className="dim small">{l.foundBy === "lldp" ? "LLDP" : w.byMac}</span>
									</li>
								))}
							</ul>
						)}
					</More>
				</details>
			)}
		</div>
	);
}

function Device({ node, port, confirmed, style }: { node: MapNode; port?: string; confirmed: boolean; style?: CSSProperties }): ReactElement {
	const t = useText();
	const state = confirmed ? polledState(node.state) : "unknown";
	const monitored = node.role !== "";
	const tone = monitored ? toneOfPolled(state) : "off";
	const inside = (
		<>
			<Icon name={node.role === "gateway" ? "gateway" : monitored && node.role !== "agentless" ? "devices" : iconOfClass(node.class)} size={20} />
			<span>
				<Name>{node.name || node.id}</Name>
				<span className="with-dot small">
					<Dot tone={tone} />
					{monitored ? t.state[state] : t.map.unmonitored}
				</span>
			</span>
		</>
	);
	return (
		<li style={style}>
			{port && <Name className="port">{port}</Name>}
			{monitored ? (
				<a className={`topology-device ${tone}`} href={href("devices", node.id)}>
					{inside}
				</a>
			) : (
				<span className="topology-device off">{inside}</span>
			)}
		</li>
	);
}
