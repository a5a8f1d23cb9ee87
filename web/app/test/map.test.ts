import { create } from "@bufbuild/protobuf";
import { describe, expect, it } from "vitest";
import { MapLinkSchema, MapNodeSchema } from "../src/gen/map_pb";
import { boxHeight, layoutOf } from "../src/pages/sites/layout";

/** Lays out links such as "sw1 pc". What is called sw… is a switch. */
function laidOut(room: number, pairs: string[], ...alone: string[]) {
	const links = pairs.map((pair, i) => create(MapLinkSchema, { from: pair.split(" ")[0], to: pair.split(" ")[1], fromPort: String(i + 1) }));
	const ids = new Set([...links.flatMap((l) => [l.from, l.to]), ...alone]);
	ids.delete("unlisted");
	const layout = layoutOf([...ids].map((id) => create(MapNodeSchema, { id, name: id, class: id.startsWith("sw") ? "switch" : "" })), links, room);
	return { ...layout, y: (id: string): number => layout.boxes.find((b) => b.node.id === id)?.y ?? Number.NaN };
}

describe("a site's map", () => {
	it("has the switch in the middle on top, and each switch above what hangs on it", () => {
		const map = laidOut(1100, ["pc sw-a", "sw-a sw-core", "sw-core sw-b", "sw-b printer"], "ups");
		expect(["sw-core", "sw-a", "sw-b", "pc", "printer"].map(map.y)).toEqual([0, 98, 98, 196, 196]);
		expect(map.boxes.find((b) => b.node.id === "printer")?.port).toBe("4");
		expect(map.loose.map((n) => n.id)).toEqual(["ups"]);
	});
	it("hangs no switch on a server with two cables, and keeps the link that closes the loop", () => {
		const map = laidOut(1100, ["sw-a server", "server sw-d", "sw-a sw-b", "sw-a sw-c", "sw-c sw-d"]);
		expect(map.boxes.find((b) => b.node.id === "sw-d")?.port).toBe("5");
		expect([map.wires.length, map.loops.length]).toEqual([4, 1]);
	});
	it("ignores a link to itself or to nothing", () => {
		expect(laidOut(1100, ["sw sw", "sw unlisted"])).toMatchObject({ boxes: [], loops: [], loose: [{ id: "sw" }] });
	});
	it.each([326, 1100])("fits 200 devices into %i pixels, and none covers another", (room) => {
		const switches = [1, 2, 3, 4].map((n) => `sw-core sw-${n}`);
		const { boxes, boxWidth, width, height } = laidOut(room, [...switches, ...Array.from({ length: 195 }, (_, i) => `sw-${(i % 4) + 1} pc-${i}`)]);
		expect(boxes).toHaveLength(200);
		expect(width).toBeLessThanOrEqual(room);
		expect(boxes.filter((b) => b.x < 0 || b.x + boxWidth > width || b.y + boxHeight > height)).toEqual([]);
		expect(boxes.filter((a) => boxes.some((b) => a !== b && Math.abs(a.x - b.x) < boxWidth && Math.abs(a.y - b.y) < boxHeight))).toEqual([]);
	});
});
