package script

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/testing/needtest"
)

// fakeCmdlets stand for those that only Windows has, and print what would change. The
// machine's clock is FAKE_DAYS ahead, since no file can be created in the past.
const fakeCmdlets = `
function Get-Service { [CmdletBinding()] param($Name)
	@{ Name = 'Spooler'; Status = 'Running' }, @{ Name = 'Crashes'; Status = 'Stopped' }, @{ Name = 'Stuck' } |
		ForEach-Object { [pscustomobject]$_ } | Where-Object { -not $Name -or $_.Name -like $Name } }
function Restart-Service { [CmdletBinding()] param($Name, [switch]$Force) if ($Name -eq 'Stuck') { throw 'it hangs' }; "fake restart $Name $Force" }
function Start-Sleep {}
function Get-TimeZone([switch]$ListAvailable) { 'UTC', 'W. Europe Standard Time' | ForEach-Object { [pscustomobject]@{ Id = $_ } } }
function Set-TimeZone($Id) { "fake zone $Id" }
function Get-LocalUser { [pscustomobject]@{ Name = 'Anna Müller'; SID = 'S-1' }, [pscustomobject]@{ Name = 'Guest'; SID = 'S-2' } }
function Set-LocalUser($SID, [securestring]$Password) { "fake password $SID $([Net.NetworkCredential]::new('', $Password).Password) [$env:PASSWORD]" }
function Get-WinEvent($FilterHashtable, $MaxEvents) { [pscustomobject]@{ Message = "fake event of $($FilterHashtable.LogName)" } }
function Get-Date { [DateTime]::Now.AddDays([int]$env:FAKE_DAYS) }
& $env:SCRIPT
if ($?) { exit 0 }; if ($LASTEXITCODE) { exit $LASTEXITCODE }; exit 1`

// fakeWindows is PowerShell 7 on this machine, with fakeCmdlets and a folder for drive C.
type fakeWindows struct {
	t         *testing.T
	root      string
	variables []string
}

func newFakeWindows(t *testing.T) *fakeWindows {
	t.Helper()
	needtest.Programs(t, "pwsh")
	w := &fakeWindows{t: t, root: t.TempDir()}
	w.variables = []string{"OS=Windows_NT", "SystemRoot=" + w.root + "/Windows", "LOCALAPPDATA=" + w.root + "/Local", "WARREN_DEVICE=desk", "HOME=" + t.TempDir()}
	w.write("Windows/Temp/new")
	return w
}

func (w *fakeWindows) write(name string) {
	w.t.Helper()
	path := filepath.Join(w.root, name)
	if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, nil, 0o600) != nil {
		w.t.Fatal("cannot write", path)
	}
}

// run checks a starter script as one of its own tests would, and gives its standard output.
func (w *fakeWindows) run(name string, test *jobv1.ScriptTest) string {
	w.t.Helper()
	work, secrets, err := BindTest(Starter(name), test)
	path := filepath.Join(w.t.TempDir(), "script.ps1")
	if err != nil || os.WriteFile(path, work.GetScript().GetText(), 0o600) != nil {
		w.t.Fatal(name, err)
	}
	cmd := exec.CommandContext(w.t.Context(), "pwsh", "-NoProfile", "-NonInteractive", "-Command", fakeCmdlets)
	cmd.Env = append(append(os.Environ(), w.variables...), "SCRIPT="+path, "POWERSHELL_TELEMETRY_OPTOUT=1")
	for _, values := range []map[string]string{work.GetParameters(), secrets} {
		for key, value := range values {
			cmd.Env = append(cmd.Env, key+"="+value)
		}
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, _ := cmd.Output()
	if why := FailureReason(test, &jobv1.Result{Exit: new(int32(cmd.ProcessState.ExitCode())), Stdout: out, Stderr: stderr.Bytes()}); why != "" {
		w.t.Errorf("%s %v: %s\n%s%s", name, test.GetParameters(), why, out, &stderr)
	}
	return string(out)
}

func TestWindowsStartersPassTheirOwnTests(t *testing.T) {
	w := newFakeWindows(t)
	for _, s := range Starters() {
		for _, test := range s.GetTests() {
			if s.GetSystem() == Windows && strings.Contains(w.run(s.GetName(), test), "fake") {
				t.Errorf("%s: the test %q has changed the machine", s.GetName(), test.GetName())
			}
		}
	}
	w.variables = append(w.variables, "OS=")
	w.run("free-disk-space-windows", &jobv1.ScriptTest{Exit: 1, Stderr: "is for Windows"})
}

func TestWindowsStartersCallTheirCmdlets(t *testing.T) {
	w := newFakeWindows(t)
	type values = map[string]string
	const password = `a 'b' "$(exit 9)" ü`
	w.run("restart-service-windows", &jobv1.ScriptTest{Parameters: values{"SERVICE": "spooler"}, Stdout: "fake restart spooler True\nRestarted"})
	w.run("restart-service-windows", &jobv1.ScriptTest{Parameters: values{"SERVICE": "Crashes"}, Exit: 1, Stderr: "is not running"})
	w.run("restart-service-windows", &jobv1.ScriptTest{Parameters: values{"SERVICE": "Stuck"}, Exit: 1, Stderr: "it hangs"})
	w.run("set-time-zone-windows", &jobv1.ScriptTest{Parameters: values{"ZONE": "w. europe standard time"}, Stdout: "fake zone W. Europe Standard Time\n"})
	w.run("rotate-password-windows", &jobv1.ScriptTest{Parameters: values{"ACCOUNT": "anna müller", "PASSWORD": password}, Stdout: "fake password S-1 " + password + " []\n"})
	w.run("rotate-password-windows", &jobv1.ScriptTest{Parameters: values{"ACCOUNT": "*", "PASSWORD": password}, Exit: 1})
}

func TestFreeDiskSpaceOnWindows(t *testing.T) {
	w := newFakeWindows(t)
	stays := map[string]bool{
		"Windows/Temp/a [1].tmp": false, "Windows/SoftwareDistribution/Download/x/y.cab": false, "Local/Temp/x/y": false,
		"Windows/Temp/theirs/file": true, "Windows/System32/kernel32.dll": true, "Local/App/data": true,
	}
	for name := range stays {
		w.write(name)
	}
	if err := os.Symlink(w.root+"/Windows/System32", w.root+"/Local/Temp/link"); err != nil {
		t.Fatal(err)
	}
	want := func(deleted bool) {
		t.Helper()
		for name, kept := range stays {
			if _, err := os.Stat(filepath.Join(w.root, name)); (err == nil) != (kept || !deleted) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	w.variables = append(w.variables, "FAKE_DAYS=20")
	w.run("free-disk-space-windows", &jobv1.ScriptTest{Parameters: map[string]string{"DAYS": "30"}, Stdout: "Deleted 0 files"})
	w.run("free-disk-space-windows", &jobv1.ScriptTest{Parameters: map[string]string{"DRY_RUN": "yes"}, Stdout: "Would delete 2 files"})
	want(false)
	w.run("free-disk-space-windows", &jobv1.ScriptTest{Stdout: "Deleted 2 files"})
	want(true)
}

func TestCollectBundleOnWindows(t *testing.T) {
	w := newFakeWindows(t)
	archive, err := zip.OpenReader(strings.TrimSpace(w.run("collect-bundle-windows", &jobv1.ScriptTest{Stderr: "warren cp 'desk:"})))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	for name, want := range map[string]string{"system-events.txt": "fake event of System", "services.txt": "Spooler", "disks.txt": "Not collected"} {
		if got, _ := fs.ReadFile(archive, name); !strings.Contains(string(got), want) {
			t.Errorf("%s has %q", name, got)
		}
	}
	if left, _ := os.ReadDir(w.root + "/Local"); len(left) != 1 {
		t.Errorf("%v is left", left)
	}
}
