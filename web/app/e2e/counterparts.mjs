// What the demo's gateway polls: Debian's snmpd, snmpsim and ipmi_sim, in the
// loopback LAN of its site. Each runs until the story ends.
import { spawnSync } from "node:child_process";
import { chmodSync, copyFileSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "./story.mjs";

/** snmpsim gives up root, and has to read it still. */
function folder(s) {
	const dir = mkdtempSync(join(tmpdir(), "warren-e2e-device-"));
	s.folders.push(dir);
	chmodSync(dir, 0o755);
	return dir;
}

const answers = (target, community) =>
	until(`${target} answers`, () => spawnSync("snmpgetnext", ["-v2c", "-c", community, "-t", "1", "-r", "0", target, "1.3"], { env: { ...process.env, MIBS: "" } }).status === 0);

/** An agent that tells of this computer. */
export async function snmpd(s, address, community, location) {
	const target = `${address}:${await s.freePort()}`;
	const config = s.file(`rocommunity ${community}\nsysName office\nsysLocation ${location}\n`);
	const child = s.run("/usr/sbin/snmpd", ["-f", "-C", "-c", config, "-I", "-smux", `udp:${target}`], { MIBS: "", SNMP_PERSISTENT_DIR: folder(s) });
	await answers(target, community);
	return { target, child };
}

/** Serves walks, each under its name as the community: texts, and files of recordings. */
export async function snmpsim(s, address, texts, files) {
	const dir = folder(s);
	const target = `${address}:${await s.freePort()}`;
	for (const name of ["walks", "cache"]) {
		mkdirSync(join(dir, name));
		chmodSync(join(dir, name), 0o777);
	}
	for (const [name, text] of Object.entries(texts)) {
		writeFileSync(join(dir, "walks", `${name}.snmprec`), text);
	}
	for (const [name, file] of Object.entries(files)) {
		copyFileSync(file, join(dir, "walks", `${name}.snmprec`));
	}
	const user = process.getuid() === 0 ? ["--process-user=nobody", "--process-group=nogroup"] : [];
	const child = s.run("snmpsimd", [`--data-dir=${dir}/walks`, `--cache-dir=${dir}/cache`, `--agent-udpv4-endpoint=${target}`, "--logging-method=null", ...user]);
	await answers(target, Object.keys(texts)[0]);
	return { target, child };
}

const hex = (n) => n.toString(16).padStart(2, "0");
const macOf = (unit, port = 0) => `0200000a${hex(unit)}${hex(port)}`;

/**
 * The walk of an invented switch, by IF-MIB, BRIDGE-MIB and LLDP-MIB. neighbours are
 * by port: the other's unit, name and port, and its capabilities as a byte.
 */
export function inventedSwitch({ unit, name, ports, neighbours }) {
	const rows = [
		["1.3.6.1.2.1.1.1.0", 4, `Example ${ports}-port switch`],
		["1.3.6.1.2.1.1.2.0", 6, "1.3.6.1.4.1.32473.1"],
		["1.3.6.1.2.1.1.3.0", "67:numeric", "initial=86400000,rate=100"],
		["1.3.6.1.2.1.1.5.0", 4, name],
		["1.3.6.1.2.1.1.7.0", 2, 2],
		["1.3.6.1.2.1.2.1.0", 2, ports],
		["1.3.6.1.2.1.17.1.1.0", "4x", macOf(unit)],
		["1.3.6.1.2.1.17.1.2.0", 2, ports],
		["1.0.8802.1.1.2.1.3.1.0", 2, 4],
		["1.0.8802.1.1.2.1.3.2.0", "4x", macOf(unit)],
		["1.0.8802.1.1.2.1.3.6.0", "4x", "20"],
	];
	for (let n = 1; n <= ports; n++) {
		const up = n in neighbours || n % 5 < 3;
		const counter = (rate) => `rate=${up ? rate : 0}`;
		const columns = (table, index, values) => rows.push(...Object.entries(values).map(([column, value]) => [`${table}.${column}.${index}`, ...value]));
		columns("1.3.6.1.2.1.2.2.1", n, { 1: [2, n], 2: [4, `Gi0/${n}`], 3: [2, 6], 6: ["4x", macOf(unit, n)], 7: [2, n === 9 ? 2 : 1], 8: [2, up ? 1 : 2], 14: ["65:numeric", counter(n === 7 ? 2 : 0)], 20: [65, 0] });
		columns("1.3.6.1.2.1.31.1.1.1", n, { 1: [4, `Gi0/${n}`], 6: ["70:numeric", counter(((n * 37) % 23) * 90_000)], 10: ["70:numeric", counter(((n * 11) % 17) * 60_000)], 15: [66, 1000] });
		columns("1.3.6.1.2.1.17.1.4.1", n, { 2: [2, n] });
		columns("1.0.8802.1.1.2.1.3.7.1", n, { 2: [2, 5], 3: [4, `Gi0/${n}`] });
		if (n in neighbours) {
			const [other, called, port, can] = neighbours[n];
			columns("1.0.8802.1.1.2.1.4.1.1", `0.${n}.1`, { 4: [2, 4], 5: ["4x", macOf(other)], 6: [2, 5], 7: [4, port], 9: [4, called], 11: ["4x", hex(can)], 12: ["4x", hex(can)] });
		}
	}
	const order = new Intl.Collator("en", { numeric: true }).compare;
	return `${rows.sort(([a], [b]) => order(a, b)).map((row) => row.join("|")).join("\n")}\n`;
}

/** A management controller with the user lab. power() gives what its server's power was last set to. */
export async function ipmiSim(s, address, password) {
	const dir = folder(s);
	const port = await s.freePort();
	const file = (name, lines, mode) => writeFileSync(join(dir, name), `${lines.join("\n")}\n`, { mode });
	file("power", ["1"]);
	file("chassis", ["#!/bin/sh", `case "$2 $3" in "get power") echo "power:$(cat ${dir}/power)";; "set power") echo "$4" > ${dir}/power;; esac`], 0o755);
	file("lan.conf", [
		'name "bmc"',
		"set_working_mc 0x20",
		"startlan 1",
		`addr ${address} ${port}`,
		"priv_limit admin",
		"allowed_auths_admin md5",
		"guid a123456789abcdefa123456789abcdef",
		"endlan",
		`chassis_control "${dir}/chassis 0x20"`,
		`user 2 true "lab" "${password}" admin 10 md5`,
	]);
	file("bmc.emu", ["mc_setbmc 0x20", "mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02 persist_sdr", "sel_enable 0x20 1000 0x0a", "mc_enable 0x20"]);
	s.run("ipmi_sim", ["-n", "-c", join(dir, "lan.conf"), "-f", join(dir, "bmc.emu"), "-s", dir]);
	return { target: `${address}:${port}`, power: () => readFileSync(join(dir, "power"), "utf8").trim() };
}
