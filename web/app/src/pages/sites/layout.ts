import { forwards } from "../../agentless/model";
import type { MapLink, MapNode } from "../../gen/map_pb";

export const boxHeight = 62;
const [gap, drop, indent] = [10, 36, 26];

/** A device at its place. x and y are its top left corner. */
export interface Box {
	node: MapNode;
	x: number;
	y: number;
	/** The port of the device above that it hangs on. */
	port: string;
}

export interface Layout {
	width: number;
	height: number;
	boxWidth: number;
	/** Each comes after the one that it hangs on. */
	boxes: Box[];
	/** SVG paths: of the tree, and of the links that close a loop. */
	wires: string[];
	loops: string[];
	/** The devices without a link. */
	loose: MapNode[];
}

interface Branch {
	node: MapNode;
	port: string;
	below: Branch[];
}

const byName = new Intl.Collator("en", { numeric: true }).compare;
const isSwitch = (n: MapNode): boolean => forwards(n.class);

/** A tree for each connected part. Its root is the switch with the most switches beside it. */
function treesOf(nodes: MapNode[], links: MapLink[]): { trees: Branch[]; spare: MapLink[]; loose: MapNode[] } {
	const byId = new Map(nodes.map((n) => [n.id, n]));
	const around = new Map(nodes.map((n): [MapNode, { to: MapNode; port: string; link: MapLink }[]] => [n, []]));
	const spare = new Set<MapLink>();
	for (const link of links) {
		const [from, to] = [byId.get(link.from), byId.get(link.to)];
		if (from && to && from !== to) {
			around.get(from)?.push({ to, port: link.fromPort, link });
			around.get(to)?.push({ to: from, port: link.toPort, link });
			spare.add(link);
		}
	}
	const beside = (n: MapNode) => around.get(n) ?? [];
	const weight = (n: MapNode): number => Number(isSwitch(n)) * 1e9 + beside(n).filter((e) => isSwitch(e.to)).length * 1e5 + beside(n).length;
	const ranked = nodes.map((node) => ({ node, weight: weight(node) })).sort((a, b) => b.weight - a.weight || byName(a.node.name, b.node.name)).map((r) => r.node);
	const placed = new Set<MapNode>();
	const trees: Branch[] = [];
	for (const node of ranked.filter((n) => beside(n).length > 0)) {
		if (placed.has(node)) {
			continue;
		}
		const root: Branch = { node, port: "", below: [] };
		trees.push(root);
		placed.add(node);
		// Switches take their neighbours first, so that none hangs on a server that has two cables.
		const [switches, others]: [Branch[], Branch[]] = [[], []];
		for (let at: Branch | undefined = root; at !== undefined; at = switches.shift() ?? others.shift()) {
			for (const { to, port, link } of beside(at.node).toSorted((a, b) => Number(isSwitch(a.to)) - Number(isSwitch(b.to)) || byName(a.port, b.port))) {
				if (!placed.has(to)) {
					const branch = { node: to, port, below: [] };
					placed.add(to);
					spare.delete(link);
					at.below.push(branch);
					(isSwitch(to) ? switches : others).push(branch);
				}
			}
		}
	}
	return { trees, spare: [...spare], loose: ranked.filter((n) => !placed.has(n)) };
}

/** A branch that has been measured. left is where its own box begins. */
interface Block {
	width: number;
	height: number;
	left: number;
	draw: (x: number, y: number) => void;
}

/**
 * Lays a site out in layers, each device below the one that it hangs on. A layer that is
 * wider than the room wraps into rows along a trunk, so the map grows downwards only.
 */
export function layoutOf(nodes: MapNode[], links: MapLink[], room: number): Layout {
	const boxWidth = room < 420 ? Math.max(Math.floor((room - indent - gap) / 2), 120) : 164;
	const middle = boxWidth / 2;
	const { trees, spare, loose } = treesOf(nodes, links);
	const out: Layout = { width: 0, height: 0, boxWidth, boxes: [], wires: [], loops: [], loose };
	const widthOf = (row: Block[]): number => row.reduce((sum, b) => sum + b.width + gap, -gap);
	const heightOf = (row: Block[]): number => drop + Math.max(...row.map((b) => b.height));

	const measure = ({ node, port, below }: Branch, room: number): Block => {
		const blocks = below.map((b) => measure(b, below.length > 1 ? room - indent : room));
		const wraps = blocks.length > 1 && widthOf(blocks) > room;
		const rows: Block[][] = [];
		for (const block of blocks) {
			const row = rows.at(-1);
			if (row !== undefined && (!wraps || widthOf([...row, block]) <= room - indent)) {
				row.push(block);
			} else {
				rows.push([block]);
			}
		}
		const inset = wraps ? indent : 0;
		const width = Math.max(boxWidth, ...rows.map((row) => inset + widthOf(row)));
		const [first, last] = [blocks[0], blocks.at(-1)];
		const left = wraps || !first || !last ? 0 : (first.left + width - last.width + last.left) / 2;
		const draw = (x: number, y: number): void => {
			out.boxes.push({ node, port, x: x + left, y });
			const trunk = x + (wraps ? indent / 2 : left + middle);
			let top = y + boxHeight;
			for (const row of rows) {
				let at = x + inset;
				for (const block of row) {
					out.wires.push(`M${trunk} ${y + boxHeight}V${top + 12}H${at + block.left + middle}V${top + drop}`);
					block.draw(at, top + drop);
					at += block.width + gap;
				}
				top += heightOf(row);
			}
		};
		return { width, left, draw, height: rows.reduce((sum, row) => sum + heightOf(row), boxHeight) };
	};

	for (const tree of trees.map((t) => measure(t, room))) {
		const top = out.height === 0 ? 0 : out.height + drop;
		tree.draw(0, top);
		out.width = Math.max(out.width, tree.width);
		out.height = top + tree.height;
	}
	const centres = new Map(out.boxes.map((b) => [b.node.id, `${b.x + middle} ${b.y + boxHeight / 2}`]));
	out.loops = spare.map((l) => `M${centres.get(l.from)}L${centres.get(l.to)}`);
	return out;
}
