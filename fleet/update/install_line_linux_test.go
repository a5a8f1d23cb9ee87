package update

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// linesFrom returns the lines for controllers that each serve packages in one way.
func linesFrom(t *testing.T, ways string) (linux, windows string) {
	t.Helper()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		way, sum := path.Split(r.URL.Path)
		for _, p := range everyTarget().GetPackages() {
			content := p.GetTarget()
			if p.GetSha256() == sum {
				_, _ = io.WriteString(w, map[string]string{"/good/": content, "/cut/": content[:5], "/altered/": strings.ToUpper(content)}[way])
			}
		}
	}))
	t.Cleanup(server.Close)
	var urls []string
	for way := range strings.FieldsSeq(ways) {
		urls = append(urls, server.URL+"/"+way+"/")
	}
	linux, windows, err := InstallLines(everyTarget(), urls, "warren://join#w1.x")
	if err != nil {
		t.Fatal(err)
	}
	return linux, windows
}

// paste runs a command on a machine that has only these programs, and these scripts in place of
// others. It fails the test if a download is left behind.
func paste(t *testing.T, programs []string, scripts map[string]string, argv ...string) (string, error) {
	t.Helper()
	bin, temp := t.TempDir(), filepath.Join(t.TempDir(), "with space")
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.Mkdir(temp, 0o700))
	for _, name := range programs {
		program := strings.TrimSuffix(name, ".exe")
		needtest.Programs(t, program)
		file, _ := exec.LookPath(program)
		check(os.Symlink(file, filepath.Join(bin, name)))
	}
	for name, text := range scripts {
		check(os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+text), 0o700))
	}
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Env = []string{"PATH=" + bin, "TMPDIR=" + temp, "HOME=" + t.TempDir(), "POWERSHELL_TELEMETRY_OPTOUT=1"}
	out, err := cmd.CombinedOutput()
	for _, pattern := range []string{"tmp.*", "warren-*"} {
		if left, _ := filepath.Glob(filepath.Join(temp, pattern)); len(left) > 0 {
			t.Errorf("%v is left", left)
		}
	}
	return string(out), err
}

// The tests of lines are not parallel, since a script cannot run while a forked process has it open.
func TestLinuxLineInstallsOnlyWhatWasSigned(t *testing.T) {
	const joins = "warren install --now --invite warren://join#w1.x --name till\n"
	const manager = `case $1 in -s) ;; --print-architecture) architecture ;; *) echo "INSTALLS $1 $(head "$2")" >&2; mv "$PATH/packed" "$PATH/warren" ;; esac`
	// sudo has a PATH of its own, without the user's folder.
	const sudo = `printf 'sudo ' >&2; PATH=${PATH%:*}; "$@"`
	for name, c := range map[string]struct{ ways, fetcher, has, machine, uid, want string }{
		"deb with curl":       {"good", "curl", "dpkg", "amd64", "0", "INSTALLS -i amd64.deb\n" + joins},
		"rpm with wget":       {"good", "wget", "rpm", "aarch64", "1000", "sudo INSTALLS -U arm64.rpm\nsudo " + joins},
		"a later copy":        {"cut altered good", "curl", "rpm", "x86_64", "0", "INSTALLS -U amd64.rpm\n" + joins},
		"altered":             {"altered", "curl", "dpkg", "amd64", "0", "nothing was installed"},
		"cut":                 {"cut", "wget", "dpkg", "amd64", "0", "nothing was installed"},
		"another processor":   {"good", "curl", "rpm", "riscv64", "0", "no riscv64.rpm is published"},
		"a 32-bit system":     {"good", "curl", "dpkg", "armhf", "0", "no armhf.deb is published"},
		"no curl or wget":     {"good", "cat", "dpkg", "amd64", "0", "install curl or wget"},
		"installed already":   {"good", "curl", "dpkg warren", "amd64", "0", joins},
		"the user's own copy": {"good", "curl", "dpkg own", "amd64", "1000", "sudo INSTALLS -i amd64.deb\nsudo " + joins},
	} {
		t.Run(name, func(t *testing.T) {
			scripts := map[string]string{"uname": "echo " + c.machine, "id": "echo " + c.uid, "sleep": "", "sudo": sudo, "packed": `echo warren "$@"`}
			if strings.Contains(c.has, "dpkg") {
				scripts["architecture"], scripts["uname"] = scripts["uname"], "echo aarch64"
			}
			for program := range strings.FieldsSeq(c.has) {
				scripts[program] = map[string]string{"dpkg": manager, "rpm": manager, "warren": scripts["packed"]}[program]
			}
			line, _ := linesFrom(t, c.ways)
			if strings.Contains(c.has, "own") {
				line = `mkdir "$HOME/bin"; mv "$PATH/own" "$HOME/bin/warren"; PATH=$PATH:$HOME/bin; ` + line
			}
			out, err := paste(t, []string{"sh", "mkdir", "mktemp", "rm", "mv", "head", "sha256sum", c.fetcher}, scripts, "sh", "-c", line+" --name till")
			if !strings.Contains(out, c.want) || strings.Count(out, "INSTALLS") != strings.Count(c.want, "INSTALLS") || (err == nil) != strings.HasSuffix(c.want, joins) {
				t.Errorf("%v:\n%s\nwant %q", err, out, c.want)
			}
		})
	}
}

func TestWindowsLineInPowerShell(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "pwsh")
	const installs = "INSTALLS /i amd64.msi /qn INVITE=warren://join#w1.x\n"
	for name, c := range map[string]struct {
		ways, exit, want string
		works            bool
	}{
		"a later copy":        {"cut good", "0", installs + "Installed warren", true},
		"the installer fails": {"good", "5", installs, false},
		"altered":             {"altered", "0", "no download had the signed", false},
		"cut":                 {"cut", "0", "no download had the signed", false},
	} {
		t.Run(name, func(t *testing.T) {
			_, line := linesFrom(t, c.ways)
			scripts := map[string]string{"msiexec.exe": `echo "INSTALLS $1 $(head "$2") $3 $6"; exit ` + c.exit}
			out, err := paste(t, []string{"curl.exe", "head", "dirname"}, scripts, "pwsh", "-NoProfile", "-Command", line)
			if !strings.Contains(out, c.want) || strings.Count(out, "INSTALLS") != strings.Count(c.want, "INSTALLS") || (err == nil) != c.works {
				t.Errorf("%v:\n%s\nwant %q", err, out, c.want)
			}
		})
	}
}

func TestWindowsLineKeepsTheInstallationRepairable(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "pwsh")
	programFiles := t.TempDir()
	_, line := linesFrom(t, "good")
	run := func() (string, error) {
		scripts := map[string]string{"msiexec.exe": `echo "INSTALLS ${2##*/}"`}
		return paste(t, []string{"curl.exe", "dirname"}, scripts, "pwsh", "-NoProfile", "-Command", "$env:ProgramW6432 = '"+programFiles+"'; "+line)
	}
	if out, err := run(); err != nil || !strings.Contains(out, "INSTALLS warren_1.2.0_windows_amd64.msi\n") {
		t.Errorf("the first run: %v\n%s", err, out)
	}

	must(t, os.Mkdir(programFiles+"/warren", 0o700))
	for exit, works := range map[string]bool{"0": true, "3": false} {
		must(t, os.WriteFile(programFiles+"/warren/warren.exe", []byte("#!/bin/sh\necho $*; exit "+exit), 0o700))
		out, err := run()
		if (err == nil) != works || !strings.Contains(out, "install --now --invite warren://join#w1.x\n") || strings.Contains(out, "INSTALLS") {
			t.Errorf("where warren is installed and exits with %s: %v\n%s", exit, err, out)
		}
	}
}
