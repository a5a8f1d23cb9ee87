package patch

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/internal/winpkg"
	"warren/fleet/inventory"
	"warren/fleet/job"
)

// desk is the Windows that the tests run on, with package managers of their own.
type desk struct {
	softwareSources
	t          *testing.T
	dir        string
	wait       time.Duration
	properties map[string]string
	resumed    []byte
	checkpoint func([]byte)
}

func newDesk(t *testing.T) *desk {
	if windows.NewLazySystemDLL("ntdll.dll").NewProc("wine_get_version").Find() != nil {
		t.Skip("it installs programs, so it runs in a Wine prefix only")
	}
	dir := t.TempDir()
	return &desk{t: t, dir: dir, wait: time.Minute, checkpoint: func([]byte) {}, softwareSources: softwareSources{Folders: winpkg.Folders{Chocolatey: dir + `\choco`, Apps: dir + `\apps`}}}
}

// want does an action. Its output and error together must have these words.
func (d *desk) want(name, arg, changes string, words ...string) {
	d.t.Helper()
	var said bytes.Buffer
	var got []string
	all := host{root: d.dir + `\journal`, lockTimeout: d.wait, privileged: true, jobID: "job", changePrograms: d.changePrograms}.actions()
	err := all[slices.IndexFunc(all, func(a job.Action) bool { return a.Name == name })].Do(d.t.Context(), job.Call{
		Action: &jobv1.Action{Name: name, Args: strings.Split(arg, "|"), Options: d.properties}, Stdout: &said, Resumed: d.resumed,
		Checkpoint: func(state []byte) error { d.checkpoint(state); return nil },
		Changed: func(c *jobv1.Change) {
			got = append(got, fmt.Sprintf("%s %s>%s", c.GetSubject(), c.GetBefore(), c.GetAfter()))
		},
	})
	d.properties = nil
	fmt.Fprintf(&said, "error: %v", err)
	if strings.Join(got, ", ") != changes || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(said.String(), w) }) {
		d.t.Errorf("%s %s: changes %q, want %q; want %q in:\n%s", name, arg, got, changes, words, &said)
	}
	if left, _ := filepath.Glob(must(winpkg.SystemTemp()) + `\warren-software-*`); len(left) > 0 {
		d.t.Errorf("%s is left", left)
	}
}

func (d *desk) msi(file string, p product) string {
	path := filepath.Join(d.dir, file)
	check(os.MkdirAll(filepath.Dir(path), 0o700))
	writeMSI(path, p)
	return path
}

func pinOf(path string) string {
	return fmt.Sprintf("%s%x", hashMarker, sha256.Sum256(must(os.ReadFile(path))))
}

func greeting() string {
	k, err := registry.OpenKey(registry.LOCAL_MACHINE, greetingKey, registry.QUERY_VALUE)
	if err != nil {
		return ""
	}
	defer k.Close()
	return registryString(k, "Greeting")
}

func openToAll(path string) {
	list, _, err := must(windows.SecurityDescriptorFromString("D:(A;;FA;;;WD)")).DACL()
	check(err)
	check(windows.SetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION, nil, nil, list, nil))
}

func TestAnMSIIsInstalledUpgradedAndRemoved(t *testing.T) {
	d := newDesk(t)
	one, two := d.msi(`Grüße 1\a b.msi`, product{codeA, "1.0.0", "Tiny App (x64)"}), d.msi(`2\a b.msi`, product{codeA, "1.1.0", "Tiny App (x64)"})
	d.properties = map[string]string{"GREETING": "no"}
	d.want(Install, one, "", "msiexec.exe ended with exit code 1603", "LaunchConditions")
	const hello = `say grün & /x\`
	d.properties = map[string]string{"GREETING": hello}
	d.want(Install, one, "Tiny App (x64) >1.0.0", noError)
	if got := greeting(); got != hello {
		t.Errorf("the property is %q", got)
	}
	d.want(Install, one, "", "1.0.0 is already installed", noError)
	d.want(Install, two, "Tiny App (x64) 1.0.0>1.1.0", noError)
	d.want(Install, one, "", "remove that first")
	d.want(Remove, "Tiny", "", "similar name, and stay: 'Tiny App (x64)'", noError)
	d.want(Remove, "tiny app (x64)", "Tiny App (x64) 1.1.0>", noError)
	if got := greeting(); got != "" {
		t.Errorf("%q is left", got)
	}
	d.want(Remove, "Tiny App (x64)", "", "is not installed", noError)
}

func TestAnMSIIsDownloadedOnce(t *testing.T) {
	d := newDesk(t)
	path := d.msi("a.msi", product{codeB, "2.0.0", "Fetched"})
	var requests atomic.Int32
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		_, _ = w.Write(must(os.ReadFile(path)))
	}))
	defer server.Close()
	d.web = server.Client()
	d.want(Install, server.URL+hashMarker+strings.Repeat("0", 64), "", "not the one given")
	d.want(Install, server.URL+"/get?a"+pinOf(path), "Fetched >2.0.0", noError)
	d.want(Install, server.URL+"/get?a"+pinOf(path), "", "already installed", noError)
	if n := requests.Load(); n != 2 {
		t.Errorf("%d requests", n)
	}
	d.want(Remove, codeB, "Fetched 2.0.0>", noError)
}

// A user could make a deleted folder in Temp again, and ask for a repair from there.
func TestInstallersStayOutOfTheCommonTemp(t *testing.T) {
	d, closed := newDesk(t), strings.ToLower(os.Getenv("SystemRoot")+`\SystemTemp`)
	path := d.msi("a.msi", product{codeB, "2.0.0", "Copied"})
	d.want(Install, path+pinOf(path), "Copied >2.0.0", noError)
	k := must(registry.OpenKey(registry.LOCAL_MACHINE, uninstallKey+codeB, registry.QUERY_VALUE))
	source := registryString(k, "InstallSource")
	k.Close()
	if !strings.HasPrefix(strings.ToLower(source), closed+`\`) {
		t.Errorf("a repair would look in %q", source)
	}
	d.want(Remove, "Copied", "Copied 2.0.0>", noError)

	fake := newFakeProgram(d.Chocolatey + `\choco.exe`)
	d.want(Install, "7zip", "choco:7zip >2.0", noError)
	if got := string(must(os.ReadFile(fake.file("temp")))); !strings.EqualFold(got, closed+" "+closed) {
		t.Errorf("TEMP and TMP are %s", got)
	}
}

func TestWhatIsNotInstalled(t *testing.T) {
	d := newDesk(t)
	d.want(Install, d.msi("w.msi", product{codeA, "9.0.0", "warren"}), "", "use warren update")
	check(os.WriteFile(d.dir+`\text.msi`, []byte("no"), 0o600))
	d.want(Install, d.dir+`\text.msi|`+d.dir+`\gone.msi|firefox`, "", "cannot be read as an MSI", "no such file", "neither Chocolatey nor winget")
	path := d.msi(`open\a.msi`, product{codeB, "2.0.0", "Exposed"})
	openToAll(filepath.Dir(path))
	d.want(Install, path, "", "Everyone can change "+filepath.Dir(path), "add #sha256=")
	d.want(Install, path+pinOf(path), "Exposed >2.0.0", noError)
	d.want(Remove, "Exposed", "Exposed 2.0.0>", noError)
}

func TestASilentUninstallerAndItsExitCodes(t *testing.T) {
	d := newDesk(t)
	fake := newFakeProgram(d.dir + `\Some App\remove.exe`)
	install := func(args string) {
		register(t, "app", map[string]string{"DisplayName": "Some App", "DisplayVersion": "3", "QuietUninstallString": string(fake) + args})
	}
	install(" /remove app")
	fake.endsWith("1603 1641 1618 3010")
	d.want(Remove, "Some App", "", "remove Some App: remove.exe ended with exit code 1603")
	d.want(Remove, "Some App", "", "restarting the machine of its own accord (exit code 1641)", noError)
	d.want(Remove, "Some App", "Some App 3>", "Waiting: another installation", "needs a restart to finish (exit code 3010)", "needs a reboot", noError)
	fake.wantCalls(t, slices.Repeat([]string{"/remove app"}, 4)...)

	install(" /pretend")
	d.wait = time.Millisecond
	fake.endsWith("0 " + strings.Repeat("1618 ", 9))
	d.want(Remove, "Some App", "", "Windows still lists it")
	d.want(Remove, "Some App", "", "exit code 1618", "run the job again")
	check(os.Remove(fake.file("calls")))
	openToAll(fake.file(""))
	d.want(Remove, "Some App", "", "so SYSTEM does not run it")
	fake.wantCalls(t)
	d.want(Remove, "Zoom ("+inventory.ProfileNames()[0]+")", "", "must not run as SYSTEM")
}

func TestARemovalIsCheckedAfterAnotherHasAskedForARestart(t *testing.T) {
	d := newDesk(t)
	d.wait = time.Millisecond
	fake := newFakeProgram(d.dir + `\Some App\remove.exe`)
	register(t, "first", map[string]string{"DisplayName": "First", "DisplayVersion": "1", "QuietUninstallString": string(fake) + " /remove first"})
	register(t, "second", map[string]string{"DisplayName": "Second", "DisplayVersion": "2", "QuietUninstallString": string(fake) + " /pretend"})

	fake.endsWith("3010 0")
	d.want(Remove, "First|Second", "First 1>", "remove Second: its uninstaller reported success, but Windows still lists it")
}

func TestAProgramMayStayListedWhereAFakeChocolateyAsksForARestart(t *testing.T) {
	d := newDesk(t)
	d.wait = time.Millisecond
	choco := newFakeProgram(d.Chocolatey + `\choco.exe`)
	d.want(Install, "7zip", "choco:7zip >2.0", noError)
	uninstaller := newFakeProgram(d.dir + `\7-Zip\remove.exe`)
	register(t, "7", map[string]string{"DisplayName": "7Zip", "QuietUninstallString": string(uninstaller) + " /pretend"})

	choco.endsWith("3010")
	d.want(Remove, "7zip", "choco:7zip 2.0>", "needs a reboot", noError)
}

func TestChangesAreReportedAfterAnInstallerHasRestartedTheMachine(t *testing.T) {
	d := newDesk(t)
	path := d.msi("a.msi", product{codeA, "1.0.0", "Rude"})
	d.checkpoint = func(state []byte) {
		d.resumed = state
		register(t, "rude", map[string]string{"DisplayName": "Rude", "DisplayVersion": "1"})
		panic(context.Canceled)
	}
	func() {
		defer func() { _ = recover() }()
		d.want(Install, path, "never")
	}()
	d.want(Install, path, "Rude >1", "interrupted")
}

func TestPackagesOfAFakeChocolatey(t *testing.T) {
	d := newDesk(t)
	fake := newFakeProgram(d.Chocolatey + `\choco.exe`)
	d.want(Install, "7zip", "choco:7zip >2.0", noError)
	d.want(Install, "choco:7Zip|all|winget:A.B", "", "7Zip 2.0 is already installed", "install all: it is not the name", "has no winget")
	d.want(Install, "7zip=1.5", "choco:7zip 2.0>1.5", noError)
	register(t, "7", map[string]string{"DisplayName": "7Zip"})
	d.want(Remove, "7zip|chocolatey", "choco:7zip 1.5>", "7Zip names no silent way", "chocolatey is essential")
	fake.endsWith("1")
	d.want(Install, "nothing", "", "choco.exe ended with exit code 1")
	const rest = " --yes --no-progress"
	fake.wantCalls(t, "install 7zip"+rest, "upgrade 7zip --version 1.5 --allow-downgrade"+rest, "uninstall 7zip"+rest, "install nothing"+rest)
	openToAll(d.Chocolatey)
	d.want(Install, "7zip", "", "so SYSTEM does not run it")
	fake.wantCalls(t)
}

func TestPackagesOfAFakeWinget(t *testing.T) {
	d := newDesk(t)
	at := func(version, publisher string) fakeProgram {
		return newFakeProgram(d.Apps + `\Microsoft.DesktopAppInstaller_` + version + "_x64__" + publisher + `\winget.exe`)
	}
	at("1.9.0.0", "8wekyb3d8bbwe")
	at("9.0.0.0", "stranger")
	fake := at("1.24.0.0", "8wekyb3d8bbwe")
	fake.endsWith("restart 0x8A150061 0xC0000135 0 0x8A150014")
	d.want(Install, "A.B=1.2", "", "needs a reboot", noError)
	d.want(Install, "winget:A.B|choco:c", "", "A.B is already installed", "has no Chocolatey")
	d.want(Install, "A.B", "", "exit code 0xC0000135", "Visual C++ Redistributable")
	d.want(Remove, "A.B", "", "remove it by the name")
	d.want(Remove, "A.B", "", "is not installed", noError)
	d.want(Remove, "winget:A.B", "", "remove it by the name")
	const install, rest = "install --id A.B" + wingetMatchOptions, " --scope machine --silent --accept-package-agreements"
	fake.wantCalls(t, install+" --version 1.2"+rest, install+" --no-upgrade"+rest, install+" --no-upgrade"+rest, "list --id A.B"+wingetMatchOptions, "list --id A.B"+wingetMatchOptions)
}

func TestFilesInAnUninstallersArgumentsAreChecked(t *testing.T) {
	d := newDesk(t)
	fake := newFakeProgram(d.dir + `\Some App\remove.exe`)
	for _, name := range []string{`closed one\a.bat`, `closed one\open.bat`, `open one\a.dll`} {
		check(os.MkdirAll(filepath.Dir(d.dir+`\`+name), 0o700))
		check(os.WriteFile(d.dir+`\`+name, nil, 0o600))
	}
	openToAll(d.dir + `\closed one\open.bat`)
	openToAll(d.dir + `\open one`)
	t.Setenv("FOLDER", d.dir)
	remove := func(args, changes string, words ...string) {
		t.Helper()
		args = " /remove app " + strings.ReplaceAll(args, "DIR", d.dir)
		register(t, "app", map[string]string{"DisplayName": "Some App", "DisplayVersion": "3", "QuietUninstallString": `"` + string(fake) + `"` + args})
		d.want(Remove, "Some App", changes, words...)
	}
	for _, args := range []string{
		`"DIR\closed one\open.bat"`, `DIR\closed one\open.bat -q`, `DIR\open one\a.dll,Remove`, `/config="DIR\open one\missing\a.ini"`,
		`_?=DIR\open one`, `"DIR\closed one\a.bat" %FOLDER%\open one\a.dll`, `"& '$env:FOLDER\closed one\open.bat'"`,
		d.dir[len("C:"):] + `\open one\a.dll`, `..\..` + d.dir[len("C:"):] + `\open one\a.dll`,
	} {
		remove(args, "", "Everyone can change", "warren run")
	}
	remove(`\\server.invalid\share\a.bat`, "", "another machine can change")
	remove(`Q:\a.bat`, "", "whoever connects a drive")
	fake.wantCalls(t)
	remove(`DIR\closed one\a.bat -q /log "DIR\closed one\new.log" _?=DIR\Some App`, "Some App 3>", noError)
}

func TestWingetFindsItsRuntimeLibraries(t *testing.T) {
	d := newDesk(t)
	fake := newFakeProgram(d.Apps + `\Microsoft.DesktopAppInstaller_1.24.0.0_x64__8wekyb3d8bbwe\winget.exe`)
	libraries := func(rest string) string {
		dir := d.Apps + `\Microsoft.VCLibs.140.00.UWPDesktop_` + rest
		check(os.MkdirAll(dir, 0o700))
		check(os.WriteFile(dir+`\vcruntime140.dll`, nil, 0o600))
		return dir
	}
	libraries("14.0.9.0_x64__8wekyb3d8bbwe")
	libraries("14.0.40000.0_x86__8wekyb3d8bbwe")
	libraries("14.0.40000.0_x64__stranger")
	newest := libraries("14.0.33728.0_x64__8wekyb3d8bbwe")
	for _, name := range []string{Install, Remove} {
		d.want(name, "A.B", "")
		if got := string(must(os.ReadFile(fake.file("path")))); !strings.EqualFold(got, newest+";"+os.Getenv("PATH")) {
			t.Errorf("%s: PATH is %s", name, got)
		}
	}
	openToAll(newest)
	d.want(Install, "A.B", "", "so SYSTEM does not run it")
}

func TestWingetInstallsAPackageThatDeclaresNoScope(t *testing.T) {
	d := newDesk(t)
	fake := newFakeProgram(d.Apps + `\Microsoft.DesktopAppInstaller_1.24.0.0_x64__8wekyb3d8bbwe\winget.exe`)
	const which, rest = " --id A.B" + wingetMatchOptions + " --version 2", " --silent --accept-package-agreements"
	calls := []string{"install" + which + " --scope machine" + rest, "show" + which, "show" + which + " --scope user", "install" + which + rest}
	for _, c := range []struct {
		scope, said string
		calls       int
	}{{"none", noError, 4}, {"user", "no installer for all users", 3}, {"no installer", "no installer for all users", 3}} {
		check(os.WriteFile(fake.file("scope"), []byte(c.scope), 0o600))
		fake.endsWith("0x8A150010")
		d.want(Install, "A.B=2", "", c.said)
		fake.wantCalls(t, calls[:c.calls]...)
	}
}
