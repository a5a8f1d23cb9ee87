//go:build linux

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
)

type step struct {
	name, about string
	long        bool // not in the short form
	do          func(*office, context.Context) error
}

func steps() []step {
	return []step{
		{"bad-link", "a wrong link is refused with the reason, and nothing stays installed", false, (*office).badLink},
		{"install", "the MSI, silently and with an invite; the machine comes online", false, (*office).install},
		{"explorer", "a verb runs when Explorer starts it", false, (*office).explorer},
		{"terminal", "cmd in a terminal", false, (*office).terminal},
		{"command", "a command's output and exit code", false, (*office).command},
		{"copy", "a file there and back", false, (*office).copy},
		{"inventory", "the system, and warren among its software", false, (*office).inventory},
		{"job", "a stored job and its output", false, (*office).job},
		{"doctor", "warren doctor --on passes what Wine has, and nothing else", true, (*office).doctor},
		{"software", "another MSI is installed, and removed by its name", true, (*office).software},
		{"desktop", "Notepad, typed into from Chromium", true, (*office).desktop},
		{"laptop", "a technician's node without a service: its console, and every verb", true, (*office).laptop},
		{"full-disk", "the state folder's volume fills up, and gets room again", true, (*office).fullDisk},
		{"kill", "the service is killed and started again", false, (*office).kill},
		{"held", "a terminal outlives the service and upgrades, and ends with the uninstallation", true, (*office).held},
		{"reboot", "the service starts with Windows", true, (*office).reboot},
		{"again", "the same installation once more changes nothing", true, (*office).again},
		{"repair", "a deleted program and service are restored", true, (*office).repair},
		{"update", "warren update: rolled back after crashes, a power failure and a kill; then a good one", true, (*office).update},
		{"upgrade", "a newer MSI replaces the older, and not the other way round", true, (*office).upgrade},
		{"return", "uninstalled and installed again, the machine is the same member", true, (*office).comeBack},
		{"uninstall", "program, service and PATH entry go; the keys stay", false, (*office).uninstall},
	}
}

const (
	// failure is msiexec's exit code for an installation that was undone.
	failure  = 1603
	services = `HKLM\System\CurrentControlSet\Services`
)

func (o *office) badLink(ctx context.Context) error {
	// Pasted into a command line as it is, this would ask for help, and succeed.
	log, err := o.msiexec(ctx, `/i `+older+`.msi INVITE="x\\"" --help ""y"`, failure)
	if err != nil {
		return err
	}
	if !strings.Contains(log, "warren: this is not an invite link; try: ") {
		return fmt.Errorf("the log does not say why:\n%s", log)
	}
	return o.absent(ctx)
}

// run installs a version with the invite.
func (o *office) run(ctx context.Context, version string) error {
	fresh := text(drive(programFile)) == ""
	log, err := o.msiexec(ctx, "/i "+version+`.msi NAME=desk INVITE="`+o.link+`"`, 0)
	// Wine ignores MsiHiddenProperties.
	log = regexp.MustCompile(`(?m)^Property\(S\): (INVITE|Join|JoinLater) = .*`).ReplaceAllString(log, "")
	if _, secret, _ := strings.Cut(o.link, "#"); err == nil && strings.Contains(log, secret) {
		return errors.New("the installer's log has the link")
	}
	if err == nil && fresh && !strings.Contains(log, `Next, open a new terminal and run "warren status"`) {
		return errors.New("the installer's log names no next step")
	}
	o.version = version
	return err
}

func (o *office) install(ctx context.Context) error {
	if err := o.run(ctx, older); err != nil {
		return err
	}
	return o.present(ctx)
}

// present checks that o.version is installed once, and that it runs.
func (o *office) present(ctx context.Context) error {
	if products, entries, err := o.registered(ctx); err != nil || products != 1 || entries != 1 {
		return errors.Join(err, fmt.Errorf("%d products and %d entries in PATH, want one of each", products, entries))
	}
	if err := o.online(ctx); err != nil {
		return err
	}
	out, err := o.onDesk(ctx, `C:\`+programFile, "--json", "version")
	if err == nil && !strings.Contains(out, `"`+o.version+`"`) {
		return fmt.Errorf("%s is installed, want %s", out, o.version)
	}
	return err
}

// absent checks that nothing is installed.
func (o *office) absent(ctx context.Context) error {
	if products, entries, err := o.registered(ctx); err != nil || products != 0 || entries != 0 {
		return errors.Join(err, fmt.Errorf("%d products and %d entries in PATH are left", products, entries))
	}
	if left, _ := os.ReadDir(filepath.Dir(drive(programFile))); len(left) > 0 {
		return fmt.Errorf("%v are left in the program's folder", left)
	}
	return until(ctx, "the service is gone", func() error {
		out, err := o.windows(ctx, "reg", "query", services)
		if err == nil && (strings.Contains(out, `\warren`) || service() != 0) {
			return errors.New("it is registered, or runs")
		}
		return err
	})
}

// registered counts warren among the installed products and in the machine's PATH.
func (o *office) registered(ctx context.Context) (products, entries int, err error) {
	list, err := o.windows(ctx, "reg", "query", `HKLM\Software\Microsoft\Windows\CurrentVersion\Uninstall`, "/s")
	if err != nil {
		return 0, 0, err
	}
	path, err := o.windows(ctx, "reg", "query", `HKLM\System\CurrentControlSet\Control\Session Manager\Environment`, "/v", "PATH")
	return len(regexp.MustCompile(`DisplayName +REG_SZ +warren`).FindAllString(list, -1)), strings.Count(path, `C:\Program Files\warren`), err
}

// explorer goes by the files that the verb writes, since Explorer passes no output on.
func (o *office) explorer(ctx context.Context) error {
	if _, err := o.windows(ctx, "explorer", "/desktop=shortcut,64x64", `C:\`+programFile, "manual", `C:\manual`); err != nil {
		return err
	}
	return until(ctx, "the verb has written the manual", func() error {
		if pages, err := os.ReadDir(drive("manual")); len(pages) == 0 {
			return errors.Join(errors.New("it has no page"), err)
		}
		return nil
	})
}

func (o *office) command(ctx context.Context) error {
	out, err := o.onDesk(ctx, "cmd", "/c", "echo %OS%& exit 7")
	if out != "Windows_NT" || exitCode(err) != 7 {
		return errors.Join(fmt.Errorf("it printed %q and ended with %d, want Windows_NT and 7", out, exitCode(err)), err)
	}
	return nil
}

func (o *office) copy(ctx context.Context) error {
	const name = "Grüße aus Köln.bin"
	content := make([]byte, 1<<20)
	_, _ = rand.Read(content)
	if err := os.WriteFile(o.path("sent"), content, 0o600); err != nil {
		return err
	}
	for _, way := range [][2]string{{o.path("sent"), `desk:C:\` + name}, {`desk:C:\` + name, o.path("back")}} {
		if _, err := o.hq(ctx, "cp", "--user", o.user, way[0], way[1]); err != nil {
			return err
		}
	}
	for _, path := range []string{drive(name), o.path("back")} {
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, content) {
			return errors.Join(fmt.Errorf("%s is not what was sent", path), err)
		}
	}
	return nil
}

func (o *office) inventory(ctx context.Context) error {
	const query = `device.os.name == "windows" && "warren" in device.packages`
	return until(ctx, "a search finds desk", func() error {
		var found []struct{ Name string }
		err := o.ask(ctx, &found, "devices", query)
		if err == nil && (len(found) != 1 || found[0].Name != "desk") {
			return fmt.Errorf("%s finds %v", query, found)
		}
		return err
	})
}

func (o *office) job(ctx context.Context) error {
	if _, err := o.hq(ctx, "job", "create", "desk", "--name", "hello", "--when-online", "--user", o.user, "--yes", "--", "cmd", "/c", "echo %OS%"); err != nil {
		return err
	}
	if _, err := o.hq(ctx, "job", "show", "hello", "--wait"); err != nil {
		return err
	}
	return until(ctx, "the job's output is kept", func() error {
		out, err := o.hq(ctx, "job", "logs", "hello")
		if err == nil && !strings.Contains(out, "Windows_NT") {
			return fmt.Errorf("it is %q", out)
		}
		return err
	})
}

// doctor must not pass the script or the updates, since Wine has only stubs for both.
func (o *office) doctor(ctx context.Context) error {
	if err := o.inventory(ctx); err != nil {
		return err
	}
	out, err := o.output(o.verb(ctx, "doctor", "--on", "desk", "--user", o.user))
	fmt.Println(out)
	for _, want := range []string{"Device: warren " + o.version + " on .*Windows", "terminal +passed", "file +passed", "script +FAILED", "updates +FAILED .*search for updates"} {
		if !regexp.MustCompile(want).MatchString(out) {
			return errors.Join(fmt.Errorf("the report lacks %q", want), err)
		}
	}
	return nil
}

// desktop opens a file in Notepad, and leaves the rest to a scenario of web/app/e2e.
func (o *office) desktop(ctx context.Context) error {
	// In Wine a process's input desktop is the one that it inherits, so the helper of a
	// service sees the user's only if the service is on it: SERVICE_INTERACTIVE_PROCESS.
	if _, err := o.windows(ctx, "reg", "add", services+`\warren`, "/v", "Type", "/t", "REG_DWORD", "/d", "0x110", "/f"); err != nil {
		return err
	}
	if err := o.reboot(ctx); err != nil {
		return err
	}
	const utf8Mark = "\ufeff"
	if err := os.WriteFile(drive("typed.txt"), []byte(utf8Mark), 0o600); err != nil {
		return err
	}
	notepad := exec.CommandContext(ctx, "wine", "notepad", `C:\typed.txt`)
	if err := notepad.Start(); err != nil {
		return err
	}
	defer func() { _, _ = notepad.Process.Kill(), notepad.Wait() }()
	cmd := exec.CommandContext(ctx, "node", "e2e/run.mjs", "notepad")
	cmd.Dir = "web/app"
	cmd.Env = append(os.Environ(), "WARREN_BIN="+o.program, "WARREN_E2E_STATE="+o.path("hq"), "WARREN_E2E_FILE="+drive("typed.txt"))
	_, err := o.output(cmd)
	return err
}

func (o *office) kill(ctx context.Context) error {
	pid := service()
	if pid == 0 {
		return errors.New("the service has no process")
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		return err
	}
	return o.revive(ctx, pid)
}

// revive does what the service's recovery actions would, of which Wine has none: it
// starts the service until a process other than gone answers.
func (o *office) revive(ctx context.Context, gone int) error {
	err := until(ctx, "the service runs again", func() error {
		_, started := o.windows(ctx, "net", "start", "warren")
		if now := service(); now == 0 || now == gone {
			return errors.Join(errors.New("it has no new process"), started)
		}
		_, err := o.output(o.verb(ctx, "ping", "desk"))
		return err
	})
	if err != nil {
		return err
	}
	return o.online(ctx)
}

// reboot ends this prefix's Wine, and starts it again.
func (o *office) reboot(ctx context.Context) error {
	for _, flag := range []string{"--kill", "--wait", "--persistent"} {
		if _, err := o.output(exec.CommandContext(ctx, "wineserver", flag)); err != nil {
			return err
		}
	}
	log := drive(stateFolder + `\logs\warren.log`)
	before := text(log)
	if _, err := o.windows(ctx, "cmd", "/c", "exit"); err != nil {
		return err
	}
	err := until(ctx, "the service has started by itself", func() error {
		if text(log) == before {
			return errors.New("its log has nothing new")
		}
		return nil
	})
	if err != nil {
		return err
	}
	// It ends again if it is ahead of Wine's network driver.
	return o.revive(ctx, 0)
}

func (o *office) again(ctx context.Context) error {
	if err := o.run(ctx, o.version); err != nil {
		return err
	}
	return o.present(ctx)
}

func (o *office) repair(ctx context.Context) error {
	if _, err := o.windows(ctx, `C:\`+programFile, "uninstall", "--yes"); err != nil {
		return err
	}
	if err := os.Remove(drive(programFile)); err != nil {
		return err
	}
	// This is /fa, for which Wine takes no file.
	if _, err := o.msiexec(ctx, "/i "+o.version+".msi REINSTALL=ALL REINSTALLMODE=a", 0); err != nil {
		return err
	}
	return o.present(ctx)
}

func (o *office) upgrade(ctx context.Context) error {
	before := service()
	if _, err := o.msiexec(ctx, "/i "+newer+".msi", 0); err != nil {
		return err
	}
	o.version = newer
	if service() == before {
		return errors.New("the service still runs the old program")
	}
	if _, err := o.msiexec(ctx, "/i "+older+".msi", failure); err != nil {
		return err
	}
	return o.present(ctx)
}

// comeBack has only the link that is used up.
func (o *office) comeBack(ctx context.Context) error {
	if err := o.uninstall(ctx); err != nil {
		return err
	}
	return o.again(ctx)
}

func (o *office) uninstall(ctx context.Context) error {
	path := drive(stateFolder + `\node.key`)
	key := text(path)
	if _, err := o.msiexec(ctx, "/x "+o.version+".msi", 0); err != nil {
		return err
	}
	if key == "" || text(path) != key {
		return errors.New("the machine's key is not kept")
	}
	return o.absent(ctx)
}
