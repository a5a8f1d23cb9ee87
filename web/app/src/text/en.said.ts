import { refusals } from "./en.refusals";
import { moment } from "./moment";

/** What happened, what to do next if there is something to do, and another program's words about it. */
export type Told = readonly [what: string, next?: string, details?: string];
export type Sentence = Told | ((...args: string[]) => Told);
type Reason = (...args: string[]) => string;

const x11 = "Log in there, or run warren up --desktop-user NAME there to get a virtual display.";
const later = "Try again in a moment.";
const asUser = "Restart the node there with warren up --desktop-user NAME.";
const policy = "An admin can change this in the policy.";

/** Why there is no path to a machine: a part of a sentence. */
export const why = {
	asleep: () => "it is asleep",
	"not-up": () => "it has never been online",
	"client-silent": (gateway) => `no answer through its gateway ${gateway}`,
	"client-gateway-silent": (gateway) => `its gateway ${gateway} does not answer`,
	"no-address": () => "its address is not known yet",
	"tunnel-closed": () => "no connection is open; one opens when it is needed",
	"peer-offline": () => "it is offline",
	"no-tunnel": () => "the connection to it is still being set up",
	"no-pong": (n) => `no answer from ${addresses(n)}`,
	"no-pong-nor-member": (n) => `no answer from ${addresses(n)}, and no relay is available`,
	"no-pong-nor-there": (n, member) => `no answer from ${addresses(n)}, nor through its last relay, ${member}`,
	"no-pong-nor-home": (n) => `no answer from ${addresses(n)}, and it is not connected to a relay`,
} satisfies Record<string, Reason>;

function addresses(n: string | undefined): string {
	return n === "1" ? "its only known address" : `its ${n} known addresses`;
}

const because = (code: string, args: string[]): string =>
	Object.hasOwn(why, code) ? why[code as keyof typeof why](...(args as [string, string])) : "there is no connection to it";

/** What devices and nodes say, by its code: the lists of session/screen/words and node/fault. */
export const said = {
	...refusals,

	"said-no": ["The person at the device declined.", "Talk to them first. You can ask again in two minutes."],
	"just-said-no": ["The request was just declined, or withdrawn too often.", "Talk to the person at the device. You can ask again in two minutes."],
	"no-answer": ["Nobody at the device answered.", "Somebody has to be there to agree. You can ask again right away."],
	"asked-already": ["The person at the device is already being asked.", "Wait for their answer, then open the desktop again."],
	typing: ["Nobody can be asked while somebody is typing on the device.", later],
	stopped: ["The person at the device ended the session.", "Talk to them first. You can ask again in two minutes."],
	"nobody-to-ask": ["Somebody at the device has to agree, but nobody can be asked there.", "Try again when somebody is logged in at its screen."],
	"not-asked": ["Somebody at the device has to agree, but the question could not be shown there.", "Try again. The device's log has the reason."],
	"only-view": ["You may only watch this screen.", "An admin can grant control in the policy."],
	"display-ended": ["The display has ended.", "Choose another one, or wait until it is back."],

	"vnc-unreachable": (address) => [`No VNC server answers at ${address}.`, "Check that the host is on and that its VNC server listens on this port."],
	"vnc-refused": (reason) => [`The host's VNC server refused the connection: ${reason}.`, "Try again later, or check the server's settings."],
	"vnc-security": (types) => [`The host's VNC server offers only unsupported security types (${types}).`, "Enable VNC password authentication there."],
	"vnc-wrong-password": ["The VNC password was wrong three times.", "Check the password, then open the desktop again."],
	"vnc-no-password": ["No VNC password was entered in time.", "Open the desktop again."],
	"vnc-protocol": (what) => [`The host does not follow the VNC protocol: ${what}.`, "Check the host's VNC port."],
	"vnc-notice": ["No picture is sent, because a Mac or VNC host cannot show the notice.", 'Ask an admin for a grant on it with "notice": "optional".'],
	"vnc-consent": ["The policy requires consent, but nobody can be asked over VNC.", "An admin can grant access to this host without consent."],
	"sharing-off": ["Screen Sharing is off on this Mac.", "Have somebody switch it on in System Settings, General, Sharing."],
	"sharing-consent": ["The session needs consent, but nobody can be asked on a Mac.", "Use a terminal. On a company's Mac, an admin can grant access without consent."],
	"sharing-no-password": ["Screen Sharing on this Mac has no VNC password.", "Have somebody set one in its options, under “VNC viewers may control screen with password”."],
	"vnc-text-only": ["Only text can be copied over VNC."],

	wayland: ["This display belongs to a Wayland desktop and shows nothing of it.", "Open the desktop without choosing a display. If that fails too, update warren on the device and run it as root."],
	"no-server": ["Nobody is logged in on the device with a graphical session.", x11],
	"no-display": (name) => [`The device has no display ${name}, and no other display either.`, x11],
	"other-displays": (name, others) => [`The device has no display ${name}.`, `Choose one of these: ${others}.`],
	"display-refused": (said) => [`The display refused the connection: ${said}.`, "Run the node there as root, or as the user who owns the display."],
	depth: (bits) => [`The display uses an unsupported colour format with ${bits} bits per pixel.`, "Set it to 24 bits per pixel there."],
	"no-damage": (name) => [`The device's X server lacks the ${name} extension, which reports changes on the screen.`, "Enable the extension there."],
	"too-large": (width, height) => [`The display is too large: ${width} × ${height} pixels.`, "Choose a lower resolution there."],
	"no-xvfb": ["The device has no display, and Xvfb for a virtual one is not installed.", "Install it there: apt install xvfb openbox, or dnf install xorg-x11-server-Xvfb openbox."],
	"no-windows": ["The device has no display, and a window manager for a virtual one is not installed.", "Install one there: apt install openbox, or dnf install openbox."],
	"virtual-as-node": (user) => [
		`The device has no display. A virtual one would run as ${user}, the user of the node, which has to be allowed first.`,
		`Restart the node there with warren up --desktop-user ${user}.`,
	],
	"virtual-as-whom": ["The device has no display, and no user is set for virtual displays.", asUser],
	"virtual-no-user": (user) => [`The user for virtual displays, ${user}, does not exist on the device.`, asUser],
	"virtual-root": ["Virtual displays cannot run as root.", "Restart the node there with warren up --desktop-user NAME and another user."],
	"virtual-failed": (said) => [`The virtual display did not start: ${said}.`, "Try again. The device's log has more."],
	"virtual-on-linux": ["Virtual displays are available on Linux only.", "Somebody has to be logged in on the device."],

	"screen-locked": ["The device's screen is locked or blanked, and GNOME lets nobody see it then.", "Have somebody unlock it there. The picture then returns by itself."],
	"login-screen": ["The device shows its login screen, which cannot be seen on Wayland.", "Have somebody log in there. The picture then appears by itself."],
	"unknown-compositor": (name) => [`The device's Wayland compositor, ${name}, is not supported.`, "Somebody has to log in there with GNOME, KDE, a desktop on wlroots such as sway, or an X11 session."],
	"no-monitors": ["The device's desktop has no monitor.", "Connect one, or add a headless output to its compositor."],
	"no-picture": ["The device's desktop sends no picture.", "Have somebody wake its monitors. On GNOME or KDE, check that PipeWire and WirePlumber run."],
	"screen-asleep": ["The device's screen is asleep.", "The picture comes when it wakes. A session with control wakes it."],
	"copy-not-fetched": (n) => [`The copy was not fetched from the device, because the limit is ${n} a minute.`, "Copy it again in a moment."],
	"no-lock": ["This screen cannot be locked from here.", "Lock it with the desktop's own menu before you leave."],
	"no-block": ['The keyboard and mouse can be blocked only on X11 and Windows, under a grant with "block".'],
	"not-blocked": (why) => [`The keyboard and mouse are not blocked: ${why}.`, "Try again in a moment."],
	"block-ended": ["The person at the device has ended the block.", "It can be set again in two minutes."],
	"monitor-off": (name) => [`Monitor ${name} sends no picture, and may be switched off.`],
	"no-notice": [
		"No picture is sent, because the notice for the person at the device cannot be shown or was taken away.",
		'Connect again, or ask an admin for a grant with "notice": "optional".',
	],
	"notice-needs-xwayland": [
		"No picture is sent, because the notice for the person at the device needs Xwayland.",
		'Install and enable Xwayland there, or ask an admin for a grant with "notice": "optional".',
	],
	"no-xwayland": ["The person at the device can be neither asked nor told, because the desktop has no Xwayland.", "Install and enable Xwayland there."],
	"no-virtual-input": ["Keyboard and mouse do not work, because the device's compositor offers no virtual ones."],
	"no-clipboard": ["Nothing can be copied, because the device's compositor offers no access to its clipboard."],
	"layout-only": ["This desktop types only the characters of the device's keyboard layout.", "Paste the others."],
	"no-layout": ["Keys cannot be typed, because KDE's keyboard layout is read from Xwayland.", "Install and enable Xwayland there."],
	"kde-needs-opengl": ["KDE draws without OpenGL, and cannot share its screen then.", "Enable 3D graphics on the device, or have somebody log in there with an X11 session."],
	"kde-refuses": ["KDE does not let warren see the screen.", "Check that the desktop's user can read warren's program and write to ~/.local/share/applications."],

	"no-session": ["No Windows session that the node can reach is on a screen.", "Log in on the device, or install the node there as a service."],
	"no-capture": (why) => [`The device cannot capture its screen: ${why}.`, later],
	"not-a-service": [
		"The login screen, UAC prompts, elevated programs and Ctrl+Alt+Del are out of reach, because the node does not run as a service.",
		"Run warren install on the device.",
	],
	"sas-policy": [
		"Windows does not let services press Ctrl+Alt+Del on this device.",
		"Set the group policy “Disable or enable software Secure Attention Sequence” to “Services” there.",
	],
	"not-copied": (why) => [`The device's clipboard did not accept the copy: ${why}.`, later],
	"no-video-on-windows": ["Windows devices send no video, so the picture is always lossless."],

	"no-input": (name) => [`Keyboard and mouse do not work, because the X server lacks the ${name} extension.`],
	"no-resize": ["The display cannot be fitted to your window, because its server lacks RandR."],
	"fixed-size": ["The size of this display cannot be changed."],
	"refused-size": ["The display does not accept this size."],
	"several-monitors": ["The display has several monitors, so its size cannot be changed."],
	"real-monitor": (name) => [`The display is shown on a monitor (${name}), so its size cannot be changed.`],
	"view-keeps-size": ["You may only watch this screen, so you cannot change its size."],
	"no-monitor": (n) => [`There is no monitor ${n}, so you see all of them.`],
	"no-copy-in": ["The policy does not let you copy anything to this device."],
	"copy-too-large": (mib) => [`What you copied is larger than ${mib} MiB and was not sent to the device.`],
	"too-many-copies": (n) => [`You can copy at most ${n} times a minute.`, later],
	"copy-stays-there": (mib) => [`What was copied on the device is larger than ${mib} MiB, so you cannot copy it here.`],
	"slow-pictures": ["The picture updates slowly, because the X server cannot share memory with the node."],
	"let-go-of-key": ["The connection was interrupted, so the device released the key you were holding.", "Press it again."],
	"let-go-of-button": ["The connection was interrupted, so the device released the mouse button you were holding.", "Press it again, and repeat the drag."],
	"no-special": (name) => [`“${name}” is not a key combination.`],
	other: (said) => [said ?? ""],

	exact: ["The picture is lossless."],
	"exact-asked": ["The picture is lossless, as you chose."],
	"video-asked": ["You chose video."],
	allowed: (mbit) => [`The limit is ${mbit} Mbit/s, too little to send moving parts lossless.`],
	carries: (mbit) => [`The connection carries ${mbit} Mbit/s, too little to send moving parts lossless.`],
	"falls-behind": ["The connection is too slow to send moving parts lossless."],
	took: (mbit) => [`Moving parts would need ${mbit} Mbit/s if they were lossless.`],
	"fewer-pixels": (percent) => [`The video is reduced to ${percent} % of its width and height, because the device is too slow for more.`],
	"no-codecs": ["The picture is always lossless, because this device's version of warren has no video codecs."],
	"video-failed": (said) => [`The picture is lossless, because video failed on the device: ${said}.`],

	"row-nameless": ["A row needs a name.", "Enter one."],
	"value-impossible": (value) => [`“${value}” is not possible.`, "A cost cannot be negative, a term or period has at most 1,200 months, a week has 7 days, and nothing is bought or checked in the future."],
	"dates-reversed": (from, to) => [`The end (${to}) is before the beginning (${from}).`, "Correct one of the two dates."],
	"loan-out": (row, loan) => [`${row} is part of “${loan}”, which is still out.`, "First mark the loan as returned or lost."],
	"due-passed": (date) => [`The due date ${date} has passed.`, "Choose a later one."],

	"parameters-refused": (cause) => [`The script cannot be run: ${cause}.`, "Correct the parameters."],

	"not-shrunk": ["This backup is not marked as much smaller, so there is nothing to accept."],
	"newer-backup": ["Another backup has arrived meanwhile.", "Look at that one, and try again."],
	"no-backup": ["The store has no such backup.", "The list of backups says why."],
	"no-backup-grant": (verb, name, user) => [`The policy does not allow you “${verb}” as user ${user} on ${name}.`, "Ask an admin."],
	"store-outdated": (name) => [`The version of warren on ${name} cannot accept a size.`, "Update warren there."],
	"store-silent": ["The store does not answer.", "Try again when its machine is online."],

	"no-mesh": ["This machine is not in a mesh yet.", "Create one here, or join one with an invite link."],
	waiting: (words) => [`This machine is waiting for approval. Its six words are: ${words}.`, "An admin has to compare them and approve it."],
	starting: ["The node is starting.", later],
	"no-device": (word) => [`There is no device “${word}” in this mesh.`],
	"many-devices": (word, n) => [`“${word}” matches ${n} devices.`, "Enter more of the ID."],
	"stock-client": (name) => [`${name} is a WireGuard client. It does not run warren, so it has no sessions.`],
	"device-revoked": (name) => [`${name} was revoked.`, "To come back, it needs a new invite."],
	"device-offline": (name, code, ...args) => [`${name} is offline: ${because(code ?? "", args)}.`],
	"port-closed": (m, a) => [`Nothing is listening at ${a} on ${m}.`, "Check the port, and that the service is running."],
	"port-not-granted": (m, a) => [`You may not forward ${a} on ${m}.`, "An admin can grant it in the policy."],
	"device-silent": (name) => [`${name} is not responding.`],
	"wrong-clock": (name, there, here) => [`${name} cannot be entered. Its clock showed ${there}, and this machine's shows ${here}.`, "Set the clock that is wrong."],
	"not-met": (name) => [`The policy does not let this machine connect to ${name}.`, policy],
	"not-met-any-more": (name) => [`The policy no longer lets this machine connect to ${name}.`, policy],
	"private-device": (name) => [`${name} is a private machine, so terminals are not available.`, "Open its desktop instead. Its owner is asked first."],
	"changed-meanwhile": ["Somebody else has changed this meanwhile.", "Open it again to see their change, and then make yours."],
	"removed-meanwhile": ["Somebody else has removed this meanwhile.", "Add it anew if it is still wanted."],
	"exists-already": (name) => [`The name ${name} is in use already.`, "Choose another name, or change what has this one."],
	"no-technician": ["No technician works from this machine.", "Use the machine from which you joined as a technician."],
	"unknown-technician": ["The mesh does not know this machine's technician yet.", later],
	"other-users-key": ["The technician's key on this machine belongs to another user.", "Use that user's account, or root."],
	"technician-revoked": (name) => [`The technician ${name} was revoked.`, "An admin can invite you again."],
	"access-ended": (name, time) => [`The access of ${name} ended on ${moment(time, "en-GB")}.`, "An admin can invite you again."],
	"key-locked": ["Your key is locked.", "Unlock it with its passphrase, then try again."],
	"wrong-passphrase": ["That is not the passphrase of your key.", "Type it again."],
	"ended-by-admin": (who) => [`The session was ended by admin ${who}.`, "Ask that admin before you open another."],
	"not-admin": ["Only admins can do this.", "The Technicians page shows who is an admin."],

	"no-grant": ["The policy does not give you access to this device.", policy],
	"no-grant-verb": (verb) => [`The policy does not allow you “${verb}” on this device.`, policy],
	"no-grant-user": (verb, user) => [`The policy does not allow you “${verb}” as user ${user} on this device.`, "Choose another user, or ask an admin."],
	"holds-keys": (verb) => [
		`This device holds another person's or a controller's key, so “${verb}” needs a grant that names it.`,
		"Ask an admin for access to this one device.",
	],
	"not-offered": (verb) => [`This device does not support “${verb}”.`, "It may run an older version of warren."],
	"no-user": (user) => [`This device has no user ${user}.`, "Choose another user."],
	"restricted-shell": (user) => [`The user ${user} has a restricted login shell on this device, and may not copy files.`, "Choose another user."],
	"no-login": (user) => [`The user ${user} is not allowed to log in on this device.`, "Choose another user."],
	"not-logged-in": (user, there) => [`${user} is not logged in on this device.`, `Choose the user ${there}.`],
	"own-user-only": (own, user) => [`On this device you can only work as ${own}, not as ${user}, because warren runs as an ordinary user there.`, `Choose the user ${own}.`],
	"choose-user": ["You cannot work under your own name on this device.", "Choose a user."],
	"not-supported": (verb) => [`This device's system does not support “${verb}”.`],
	"offer-refused": ["The device refused the request.", "Its log has the reason."],
	"answer-refused": ["The answer was not signed by this device and was ignored.", "Check the device itself."],
	"device-busy": ["The device accepts no more sessions right now.", later],
	"no-connection": ["Could not connect to the device.", later],
	"connection-lost": ["The connection was lost.", later],
	"session-revoked": ["You no longer have access, so the session was ended.", "An admin can grant it again in the policy. Revoked machines and people need a new invite."],
	"session-stopped": ["The node on the device was stopped.", "Try again when it is running."],
	"session-failed": ["The session failed on the device.", "Try again. The device's log has the reason."],
	"ended-there": ["Somebody ended the session on the device.", "Talk to them before you open it again."],
	"ended-here": ["Somebody ended the session on this machine.", "Open it again when you need it."],
	"terminal-gone": ["This terminal no longer exists on the device.", "It was ended or has expired, or the device has rebooted. You can open a new one."],
	"terminal-handed-over": (owner) => [`This terminal now belongs to ${owner}.`, "Its programs run on."],
	"terminal-taken": ["This terminal was resumed somewhere else.", "If you resume it here, it disconnects there."],
	"console-over": ["Your sign-in has expired, so the session was ended.", "Run warren console on this machine, then open it again."],
	"not-let-in": ["You are not signed in.", "Run warren console on this machine."],
	"too-many-open": (n) => [`${n} sessions of this kind are open on this machine, which is the maximum.`, "Close one first."],
	"too-many-requests": ["Too many requests at once.", later],

	"file-missing": (name) => [`“${name}” does not exist on the device.`, "Check the path, or reload the folder."],
	"file-denied": (name) => [`Permission denied for “${name}”.`, "Choose a user who has access to it."],
	"file-exists": (name, target) => [`“${name}” already exists${target ? `, as a link to “${target}”` : ""}.`, "Choose another name."],
	"file-changed": (name) => [`“${name}” has changed on the device since it was opened.`, "Load it again to get the current version."],
	"file-failed": (name, cause) => [`The device reports an error for “${name}”: ${cause}.`],
	"file-too-large": (name, mib) => [`“${name}” is larger than ${mib} MiB, the limit for editing.`, "Download it instead."],
	"not-a-file": (name) => [`“${name}” is a folder or a special file on the device.`, "Only regular files can be opened or replaced."],
	"too-many-files": (name, limit) => [`“${name}” has more than ${limit} entries.`, "Use warren cp or a terminal for it."],
	"disk-full": (name) => [`The device has no space left for “${name}”.`, "Free some space there, or choose a folder on another disk."],
	"download-stopped": ["The browser cancelled or blocked the download.", "Check its list of downloads, then try again."],

	"named-by-hidden": (name) => [`${name} cannot be renamed, because a saved search, job, schedule or alert rule that is hidden from you names it.`, "Ask an admin to rename it."],
	"bad-name": (name) => [name ? `The name “${name}” is not valid.` : "The name is missing.", "Use up to 63 lowercase letters, digits and hyphens, with no hyphen at the start or end."],
	"bad-tag": (tag) => [`The tag “${tag}” is not valid.`, "Use up to 63 lowercase letters, digits and hyphens, with no hyphen at the start or end."],
	"name-held": (name, free) => [`The name ${name} is still reserved for a machine that left.`, `Choose another one: ${free} is free.`],
	"left-to-admins": ["An admin has to approve this machine, because your mandate does not cover its customer, role, tags or site."],
	"revoked-namesake": (name, given) => [`A technician named ${name} was revoked. This one joins as ${given} and gets none of that access, unless an admin hands it over with the approval.`],
	"named-by-grant": (name, who) => [`A grant already names ${name}, so ${who} could use the key on this device.`, "Change the policy first, or have it join under another name."],
	"makes-admin": ["This person becomes an admin, with full access to every machine."],
	// Who approves reads it without the names.
	"name-taken": (name, free) =>
		name ? [`Another machine in the mesh is already called ${name}.`, `Choose another name: ${free} is free.`] : ["Another machine in the mesh already has this name."],
} satisfies Record<string, Sentence>;

export type Said = Record<keyof typeof said, Sentence>;
export type Why = Record<keyof typeof why, Reason>;
