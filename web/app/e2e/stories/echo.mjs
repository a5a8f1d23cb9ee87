// Local echo in the console's terminal, with real password prompts and vim.
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { assert, rows, terminal, until } from "../story.mjs";

const echoDelay = 400;

/** Delays what the page sends on its WebSockets, and keeps every prediction that it draws. Runs in the page. */
function slowDownAndWatch(delay) {
	window.WebSocket = class extends WebSocket {
		send(data) {
			const copy = structuredClone(data);
			setTimeout(() => super.send(copy), delay);
		}
	};

	window.predictions = [];
	new MutationObserver(() => {
		const text = document.querySelector(".term-prediction")?.textContent ?? "";
		if (text !== "") {
			window.predictions.push(text);
		}
	}).observe(document.body, { subtree: true, childList: true });
}

/** Starts an sshd on loopback that asks for a password and lets nobody in. Returns the command that connects. */
async function startSSHServer(s) {
	const port = await s.freePort();
	const hostKey = s.folder();
	execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", hostKey]);
	mkdirSync("/run/sshd", { recursive: true });
	s.run("/usr/sbin/sshd", ["-D", "-f", s.file(`ListenAddress 127.0.0.1:${port}\nHostKey ${hostKey}\nPidFile none\nUsePAM no\nDenyUsers *\n`)]);
	return `ssh -F none -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o PreferredAuthentications=password -p ${port} guest@127.0.0.1`;
}

/** Unpacks Debian's sudo. Returns a command that runs it in namespaces of its own, so that nothing is installed. */
function unpackSudo(s) {
	const dir = s.folder();
	mkdirSync(dir);
	execFileSync("sh", ["-c", "apt-get download sudo && dpkg-deb -x sudo_*.deb ."], { cwd: dir, env: { ...process.env, APT_CONFIG: undefined }, stdio: "pipe" });

	const overlays = ["etc", "usr"].map((name) => `mount -t overlay overlay -o lowerdir=${dir}/${name}:/${name} /${name}`);
	const script = [...overlays, "mount -t tmpfs tmpfs /run", "mount -t tmpfs tmpfs /var", "exec setpriv --reuid nobody sudo true"];
	return `unshare --mount --net sh -e ${s.file(script.join("\n"))}`;
}

export const echo = {
	async echo(s) {
		assert(process.getuid() === 0, "this test needs root, for sshd and sudo");
		const ssh = await startSSHServer(s);
		const page = await s.enter();
		await page.evaluate(slowDownAndWatch, echoDelay);
		await terminal(s, page);

		const shows = (text) => until(`the terminal shows ${text}`, async () => (await rows(page).innerText()).includes(text));
		const settled = () => page.locator(".term-prediction").waitFor({ state: "hidden" });
		const predictedWhileTyping = async (text) => {
			await settled();
			await page.evaluate(() => window.predictions.splice(0));
			await page.keyboard.type(text, { delay: 100 });
			return page.evaluate(() => window.predictions.join(" "));
		};
		let prompts = 0;
		const freshPrompt = async () => {
			prompts++;
			await page.keyboard.type(`PS1='ready'${prompts}'> '; clear\n`);
			await shows(`ready${prompts}>`);
		};

		await freshPrompt();
		assert((await predictedWhileTyping("echo typed on a train, Q")).includes("Q"), "the last key is shown before its echo");
		await s.picture(page, "local-echo");
		await shows("echo typed on a train, Q");
		await page.keyboard.press("Enter");

		// No password is submitted: Ctrl-C ends each prompt.
		for (const [command, prompt] of [
			[unpackSudo(s), "password for nobody:"],
			[ssh, "'s password:"],
		]) {
			await freshPrompt();
			await page.keyboard.type(`${command}\n`);
			await shows(prompt);
			assert((await predictedWhileTyping("eSecret1 unshare ssh")) === "", `no password is shown at ${prompt}`);
			await page.keyboard.press("Control+c");
			await until("the shell is back", async () => (await rows(page).innerText()).split(`ready${prompts}>`).length > 2);

			// The next command begins like the password.
			assert(!(await predictedWhileTyping("echo 22222222\n")).includes("Secret"), "the password does not show afterwards");
		}

		// A multiplexer shows its panes on the alternate screen.
		await freshPrompt();
		await page.keyboard.type("tput smcup; echo pane-$((1+1)); read line; tput rmcup\n");
		await shows("pane-2");
		assert((await predictedWhileTyping("Secret1 before its prompt\n")) === "", "a line without a prompt is not predicted in a pane");

		await freshPrompt();
		await page.keyboard.type("vim --clean -n +startinsert\n");
		await shows("-- INSERT --");
		assert((await predictedWhileTyping("llll and some more text, Q")).includes("Q"), "vim's insert mode is predicted");
		await page.keyboard.press("Escape");
		assert((await predictedWhileTyping("0llllllwbwbhh")) === "", "vim's commands are not shown");
		await shows("llll and some more text, Q");
		await page.keyboard.type(":q!\n");
		await shows(`ready${prompts}>`);

		await page.getByRole("button", { name: "Local echo", pressed: true }).click();
		assert((await predictedWhileTyping("echo it is switched off")) === "", "nothing is predicted once it is switched off");
		await shows("echo it is switched off");
		await s.show(page, "local-echo-off");

		await page.reload();
		await page.getByRole("button", { name: "Local echo", pressed: false }).waitFor();
		await shows("switched off");
		await page.locator(".xterm-helper-textarea").focus();
		await page.keyboard.type("; exit\n");
		await until("the terminal has ended", () => !s.warren("shell", "kiosk-1", "--list").includes("attached"));
	},
};
