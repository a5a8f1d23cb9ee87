import { s } from "./en.plural";
import type { Told } from "./en.said";
import { moment } from "./moment";

type Sentence = Told | ((...args: string[]) => Told);

const goOn = "Connections, terminals and desktops still work, but nothing can be changed.";

/** What is wrong with a node or its mesh, by its code: the list of node/problem. */
export const problems = {
	"no-controller": (n) => [n === "1" ? "The only controller is not responding" : `None of the ${n} controllers is responding`, `${goOn} Check that they are running and connected to the network.`],
	"no-controller-left": ["This mesh has no controller left", "Connections, terminals and desktops still work, but nothing can ever be changed again. Create a new mesh and invite the machines there."],
	"no-leader": (up, n) => [`Only ${up} of ${n} controllers ${up === "1" ? "is" : "are"} online, too few for a majority`, `${goOn} Start the others.`],
	"controller-down": (name) => [`Controller ${name} is not responding`, "The other controllers are still working. Check that it is running and connected to the network."],
	"one-controller": ["Add a second and a third controller", "With three, one can fail without consequences. While the only one is down, nothing can be changed."],
	"one-voter": ["Make another controller a voter", "Only one is a voter now, and while it is down, nothing can be changed."],
	"two-voters": ["With two voters, no controller may fail", "Add a third controller."],
	"controllers-full": (percent) => [`The controllers' storage is ${percent} % full`, "Most of it is the audit log. At 75 %, new machines and session records are refused."],
	"few-open-files": (limit, needed) => [`This controller may open only ${limit} files and connections`, `Its machines can need ${needed}. Raise the hard limit (LimitNOFILE in systemd), then restart warren.`],

	"device-offline": (name) => [`${name} is offline`, "Check that it is switched on and connected to the network."],
	"device-never-up": (name) => [`${name} has never been online`, "Run warren up on that machine."],
	"devices-unknown": (n) => [`It is not known whether ${n} of the machines are up`, "The controller has just started, is overloaded, or does not answer."],
	"devices-offline": (n, some) => [`${n} machines are offline`, `They include ${some}.`],
	alone: (n) => [`This machine seems to be cut off: none of the ${n} others is responding`, "Check its network connection. Until then, the status of the others is unknown."],
	"same-key": (name, other) => [`${name} has the same key as ${other} and is ignored`, "It is probably a copy of that machine. Revoke it, delete its state folder and invite it again."],
	copied: (name, one, other) => [`Two machines are running as ${name}, one at ${one} and one at ${other}`, "One is a copy of the other. On the copy, run warren leave --local, then let it join with an invite of its own."],
	"log-differs": (name, entries) => [`${name} has a different history of the mesh, with ${entries} entries`, "Compare warren status on other machines, and revoke the machine that is wrong."],
	"log-went-back": (name, now, before) => [`${name} has lost part of the mesh's history: it has ${now} entries and had ${before}`, "Its disk was restored to an older state, or somebody is withholding updates from it."],
	"older-controllers": (names) => ["Update all controllers to edit names, tags and sites", `These run an older version of warren: ${names}.`],
	"locked-out": (names) => ["Update warren on machines that have gone back to an older version", `These cannot read the policy, so they allow nothing and have to be updated on the spot: ${names}.`],
	"older-jobs": (names) => ["Update all controllers to schedule jobs and save scripts", `These run an older version of warren: ${names}.`],
	"older-monitoring": (names) => ["Update all controllers to change alert rules, receivers and silences", `These run an older version of warren: ${names}.`],
	"secrets-unreadable": (command) => ["This controller cannot read some monitoring settings yet", `Start the other controllers, or apply the file again: ${command}.`],
	"secrets-exposed": (names, command) => ["Change the passwords and tokens in the monitoring settings", `Former controllers could read them: ${names}. Apply the new ones with ${command}.`],
	"register-copy": (reason) => ["This machine's copy of the register is not current", `The reason: ${reason}.`],
	"long-window": (what, author, day) => [day === "" ? `Alerts of ${what} are muted for long periods, again and again` : `Alerts of ${what} are muted until ${day}`, `${author} has set that. End it under Alerts, unless it is meant to last.`],
	"older-members": (names) => ["Some machines still use the names, tags and sites from before the last change", `These run an older version of warren and need an update: ${names}.`],

	"cannot-join": ["This machine has not joined yet, and keeps trying", "Check its network and its proxy with warren doctor."],
	"waits-for-approval": ["This machine is waiting for approval", "An admin has to compare its six words and approve it."],
	revoked: ["This machine was revoked", "To come back, it needs a new invite."],
	"technician-revoked": (name) => [`${name}, who works from this machine, was revoked`, "The machine itself is still in the mesh. To take it out too, run warren leave there."],
	"access-ends": (time) => [`This machine was let in until ${moment(time, "en-GB")}`, "Then its sessions end by themselves. The end cannot be put off."],
	"access-ended": (time) => [`The access of this machine ended on ${moment(time, "en-GB")}`, "To work again, run warren leave, and ask an admin for a new invite."],
	"left-behind": (who, time, person, machine, grant) => [
		`The access of ${who} ended on ${moment(time, "en-GB")}`,
		[person && "Remove the technician on the Mesh page.", machine && `Revoke the machine ${machine}.`, grant && "Remove the grant on the Access page."].filter(Boolean).join(" "),
	],
	"record-too-early": (day) => [`The clock of this machine is wrong: its membership only starts on ${day}`, "Set the clock."],
	"record-ends": (day, last) => [`This machine's membership expires on ${day}`, `It is renewed as soon as a controller answers. Otherwise the machine leaves the mesh on ${last}.`],
	"record-ended": (day) => [`This machine's membership expired on ${day}`, "Leave the mesh here and join again with a new invite."],
	"no-console": ["Another program is using the console's port", "Restart the node with another port: warren up --console localhost:PORT."],
	"disk-full": (why) => [`Changes cannot be saved on this machine: ${why}`, "It keeps working, but forgets anything new when it restarts. Free some disk space, or make the disk writable."],
	overloaded: ["This controller is too busy to hear its machines", "Silent machines count as unknown, not as down. Give it more processor time."],
	"disk-stops-log": ["This controller is paused because its disk cannot be written to", "Free some disk space. The controller then continues by itself."],
	"controller-idle": ["This controller is inactive because it could not write to its state folder when it started", "Make the folder writable. The controller then continues by itself."],
	"tunnel-in-userspace": (why) => [`Only warren can use the mesh's addresses on this machine: ${why}`, "Terminals and desktops work, other programs cannot connect. Run warren doctor to see how to fix it."],
	"clients-port": (why) => [`WireGuard clients cannot connect to this gateway: ${why}`, "Free the port, or choose another with warren up --clients-port PORT."],
	"tunnel-broken": (why) => [`New sessions to this machine fail: ${why}`, "Turn it on again, or restart the node, which then works without it."],
	"no-nftables": () => ["This gateway forwards nothing, because nftables is not installed", "Install the package nftables."],
	"forwarding-failed": (why) => [`This gateway forwards nothing: ${why}`, "Run warren doctor on it for details."],
	"forwarding-blocked": (firewall, command) => [`The firewall (${firewall}) drops what this gateway forwards`, `Run ${command} on it.`],
	"route-hidden": (prefixes) => [`A local network hides the virtual addresses ${prefixes}`, "Leave that network, or add the route again with another virtual prefix."],
	"exit-unusable": (name, why) => [`This machine has no internet through the exit ${name}: ${why}`, "Run warren gateway exit off to use its own uplink."],
	"range-of-tailscale": (range) => [`Tailscale on this machine drops packets from the mesh's IPv4 addresses (${range})`, "Terminals and desktops work. Other programs can use the mesh's IPv6 addresses."],
	"names-unresolved": (why) => [`Other programs on this machine cannot resolve the mesh's names: ${why}`, "Use systemd-resolved, or make /etc/hosts writable. To do without names, run warren up --names off."],
	"part-failed": (part, why) => [`A part of this node has failed (${part}): ${why}`, "The node keeps restarting it. Run warren doctor for details."],
	"monitoring-impaired": (what) => ["Monitoring does not work fully on this controller", `${what.replace(/\.$/, "")}.`],
	"readings-unsaved": () => ["This machine cannot save its readings", "A restart loses those that no controller has yet. Check its disk."],
	"recovery-key": (file) => ["The recovery key is still on this machine", `Print it or write it down, then delete the file ${file}.`],

	"no-policy": (revision) => [`Nothing is allowed on this machine, because it does not have policy revision ${revision}`, "It gets the policy from a controller. If one is online, update warren here."],
	"history-differs": ["A controller reports a different history of the mesh", "Compare warren status on other machines, and revoke that controller."],
	"changes-differ": ["Changed names, tags and sites do not apply on this machine", "It received changes that contradict each other. Compare with other machines; the next change by an admin resolves it."],
	"no-admin": ["The mesh has no admin", "Nobody can change it. Restore a backup from the time when it had an admin."],
	"admin-on-controller": (name, controller) => ["Add an admin on another machine", `${name}, the only admin, works on controller ${controller}. If that machine is lost, so is the admin's key.`],
	"one-admin": (name) => [`Add a second admin besides ${name}`, "If the only admin's key is lost, nobody can change the mesh."],

	"lan-no-carrier": (lans) => [`The gateway has no link to ${lans}`, "Check the cable and the switch."],
	"lan-no-route": (lans) => [`The gateway has no route to ${lans}`, "Connect it to that network. If the network is behind its default router, add a probe address to the route."],
	"lan-no-answer": (lans) => [`No probe address in ${lans} answers the gateway`, "Check the switch and the probed hosts."],
	"lan-loopback": (lans) => [`The gateway does not serve ${lans}`, "A node serves loopback routes if it runs with --loopback, and other routes if it does not."],
	"site-unreachable": (site, network) => [`No gateway of ${site} responds and reaches ${network}`, "The site's page shows the state of each gateway."],
	"gateway-failed-over": (site, serving, first) => [`Traffic to ${site} goes through ${serving} instead of ${first}`, `It moves back once ${first} is stable again.`],
	"audit-contradicted": (name) => [`Controller ${name} contradicts the audit log`, "Verify the log, and revoke that controller, unless it was restored from a backup."],
	"audit-refuted": (name) => [`Controller ${name} could not prove that its audit log is intact`, "Verify the log, and revoke that controller."],
	"audit-unsettled": (name) => [`The audit log of controller ${name} could not be compared yet`, "This is repeated when the controllers are online."],
	"audit-dropped": (n) => [`${n} session record${s(Number(n))} of this machine ${n === "1" ? "is" : "are"} lost`, "No controller accepted them in time."],
	"audit-resumed": (name, day) => [`Controller ${name} was restored on ${day}`, "What was recorded after its backup is lost."],
} satisfies Record<string, Sentence>;

export type Problems = Record<keyof typeof problems, Sentence>;
