// A mesh of any size that is not there: the answer of NodeService.Devices,
// written by hand, in place of the node's.
import { BinaryWriter } from "@bufbuild/protobuf/wire";

const LEN = 2;
const VARINT = 0;
const FIXED64 = 1;

function text(w, field, value) {
	w.tag(field, LEN).string(value);
}

function device({ id, name, tags, site, customer, online, path, state = "" }) {
	const w = new BinaryWriter();
	text(w, 1, id);
	text(w, 2, name);
	text(w, 3, "device");
	text(w, 4, `10.97.${(id.length * 7) % 250}.${id.charCodeAt(3) % 250}`);
	for (const t of tags) {
		text(w, 5, t);
	}
	text(w, 6, site);
	text(w, 7, customer);
	if (online) {
		w.tag(10, VARINT).bool(true);
	}
	text(w, 14, "linux");
	const p = new BinaryWriter();
	text(p, 1, path);
	w.tag(15, LEN).bytes(p.finish());
	text(w, 16, state);
	return w.finish();
}

const sites = ["Berlin", "Hamburg", "München", "Köln", "Leipzig"];
const paths = ["lan", "direct-v4", "direct-v6", "member-udp", "none"];

export const hostile = [
	`${"very-".repeat(200)}long`,
	"\u202egnp.exe\u2066 \u05e9\u05dc\u05d5\u05dd \u0645\u0631\u062d\u0628\u0627",
	"<img src=x onerror=alert(1)><script>alert(2)</script>",
];

const idOf = (i) => i.toString(16).padStart(32, "0");

/** The devices are spread over so many customers, whose labels are older than codes. */
export function devices(count, names = [], customers = 0) {
	const w = new BinaryWriter();
	for (let i = 0; i < count; i++) {
		w.tag(1, LEN).bytes(
			device({
				id: idOf(i),
				name: names[i] ?? `host-${String(i).padStart(5, "0")}`,
				tags: [i % 2 === 0 ? "till" : "kiosk", `floor-${i % 7}`],
				site: sites[i % sites.length],
				customer: customers === 0 ? "" : `Firm ${i % customers}`,
				online: i % 3 !== 0,
				path: paths[i % paths.length],
			}),
		);
	}
	return Buffer.from(w.finish());
}

/** Answers for the devices, and lets everything else through but Watch, which would contradict. */
export async function fakeDevices(page, count, names, customers) {
	const body = devices(count, names, customers);
	await page.route("**/warren.v1.NodeService/Devices", (r) => r.fulfill({ contentType: "application/proto", body }));
	await noSources(page);
	await page.route("**/warren.v1.ConsoleService/Watch", (r) => r.abort());
}

/** Answers with so many customers and machines, each machine with its summary, and with an alert on each that has one of the names. */
export async function fakeCustomers(page, count, machines, names) {
	await fakeDevices(page, machines, names, count);
	const answer = (w) => {
		const body = Buffer.from(w.finish());
		return (r) => r.fulfill({ contentType: "application/proto", body });
	};
	const list = new BinaryWriter().tag(2, VARINT).bool(true);
	for (let i = 0; i < count; i++) {
		list.tag(1, LEN).fork().tag(1, LEN).string(`firm-${i}`);
		list.tag(2, LEN).fork().tag(1, LEN).string(hostile[i - 1] ?? `Firm ${i} Ltd`).join();
		list.tag(3, VARINT).uint32(machines / count).tag(4, VARINT).uint32(machines / count - (i % 3)).tag(6, VARINT).uint32(Number(i < names.length)).join();
	}
	await page.route("**/warren.customer.v1.CustomerService/List", answer(list));

	const hits = new BinaryWriter();
	for (let i = 0; i < machines; i++) {
		hits.tag(1, LEN).fork();
		hits.tag(3, LEN).fork().tag(1, LEN).string(idOf(i)).tag(4, VARINT).int64(Date.now() - i * 60_000).tag(10, LEN).string(`user-${i}`);
		hits.tag(2, LEN).fork().tag(3, LEN).fork().tag(1, LEN).string("debian").tag(2, LEN).string("12.5").join();
		hits.tag(14, LEN).fork().tag(1, VARINT).uint32(i % 40).tag(2, VARINT).uint32(Number(i % 4 === 1)).tag(4, VARINT).int64(Date.now()).join().join();
		hits.tag(5, LEN).fork().tag(1, VARINT).int64(Date.now()).tag(7, LEN).fork().tag(4, FIXED64).double((i % 100) / 100).join().join();
		hits.join().join();
	}
	const summaries = answer(hits);
	const forAll = Buffer.from(new BinaryWriter().tag(9, VARINT).bool(true).tag(11, VARINT).bool(true).finish());
	await page.route("**/warren.fleet.v1.SearchService/Search", (r) => (r.request().postDataBuffer()?.equals(forAll) ? summaries(r) : r.fallback()));

	const alerts = new BinaryWriter().tag(2, VARINT).int64(Date.now()).tag(3, VARINT).uint32(names.length);
	for (const [i, name] of names.entries()) {
		alerts.tag(1, LEN).fork();
		for (const [field, value] of [[1, `a${i}`], [2, "Fake"], [3, name], [4, "critical"], [5, "firing"], [7, `${name} has a fault`], [9, idOf(i)], [12, `Firm ${i % count}`]]) {
			text(alerts, field, value);
		}
		alerts.join();
	}
	await page.route("**/warren.fleet.v1.AlertService/List", answer(alerts));
	await page.reload();
}

/** Reloads the page with so many sites of so many hosts each, whose gateways say hostile things. */
export async function fakeSites(page, count, hosts) {
	const w = new BinaryWriter();
	for (let i = 0; i < count; i++) {
		w.tag(1, LEN).fork();
		text(w, 1, `site-${i}`);
		text(w, 2, `site-${i}`);
		w.tag(4, LEN).fork();
		for (const [at, value] of [String(i), `gw-${i}`, "ready", hostile[0], hostile[0]].entries()) {
			text(w, at + 1, value);
		}
		for (const summary of hostile) {
			w.tag(8, LEN).fork().tag(3, LEN).string(summary).join();
		}
		w.join();
		for (let h = 0; h < hosts; h++) {
			w.tag(6, LEN).fork().tag(1, LEN).string(`host-${h}`).join();
		}
		w.join();
	}
	const body = Buffer.from(w.finish());
	await page.route("**/warren.gateway.v1.SiteService/List", (r) => r.fulfill({ contentType: "application/proto", body }));
	await page.reload();
}

/** Adds to the node's answers to a call: in protobuf, what is appended merges with what is there. */
async function append(page, call, w) {
	const more = w.finish();
	await page.route(`**/${call}`, async (r) => r.fulfill({ contentType: "application/proto", body: Buffer.concat([await (await r.fetch()).body(), more]) }));
}

/** Adds a machine whose membership has expired. */
export async function fakeExpired(page, name) {
	const expired = device({ id: idOf(1), name, tags: [], site: "", customer: "", path: "none", state: "expired" });
	await append(page, "warren.v1.NodeService/Devices", new BinaryWriter().tag(1, LEN).bytes(expired));
	await page.route("**/warren.v1.ConsoleService/Watch", (r) => r.abort());
}

/** Gives every device so many more ports. */
export async function morePorts(page, count) {
	const w = new BinaryWriter().tag(2, LEN).fork().tag(29, LEN).fork();
	for (let i = 0; i < count; i++) {
		w.tag(6, LEN).fork();
		text(w, 1, `Et${1 + Math.floor(i / 48)}/${1 + (i % 48)}`);
		text(w, 2, i < hostile.length ? hostile[i] : `outlet-${i}`);
		text(w, 5, i % 3 === 0 ? "down" : "up");
		w.tag(6, VARINT).bool(true).join();
	}
	await append(page, "warren.fleet.v1.SearchService/Describe", w.join().join());
}

/** Says of every member that it runs on this virtual machine, which is stopped. */
export async function linkedTo(page, { id, name }) {
	const w = new BinaryWriter().tag(4, LEN).fork();
	for (const [field, value] of [[1, id], [2, name], [3, "agentless"], [14, "offline"]]) {
		text(w, field, value);
	}
	w.tag(17, LEN).fork().tag(7, LEN).string("on").tag(8, VARINT).bool(true);
	await append(page, "warren.fleet.v1.SearchService/Describe", w.join().join());
}

/** Adds so many devices to every map, on five switches. */
export async function moreOnMap(page, count) {
	const w = new BinaryWriter();
	for (let i = 0; i < count; i++) {
		const node = [`n${i}`, hostile[i - 5] ?? `device-${i}`, "agentless", i < 5 ? "switch" : "printer", ["online", "online", "online", "offline", "unknown"][i % 5]];
		const link = [`n${i < 5 ? 0 : Math.floor(i / 7) % 5}`, `Gi0/${i}`, `n${i}`, "", "mac"];
		for (const [field, values] of i === 0 ? [[1, node]] : [[1, node], [2, link]]) {
			w.tag(field, LEN).fork();
			values.forEach((value, at) => text(w, at + 1, value));
			w.join();
		}
	}
	await append(page, "warren.agentless.v1.MapService/Map", w);
}

/** Answers that there are no sources, and no devices without an agent. */
export async function noSources(page) {
	const none = (r) => r.fulfill({ contentType: "application/proto", body: "" });
	await page.route("**/warren.agentless.v1.SourceService/List", none);
	await page.route("**/warren.fleet.v1.SearchService/Search", (r) => (r.request().postData()?.includes('device.role == "agentless"') ? none(r) : r.fallback()));
}
