package action

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/mgr"

	"warren/fleet/internal/winsys"
	"warren/internal/testing/waittest"
)

// TestMain makes this program the few others that the tests need.
func TestMain(m *testing.M) {
	switch os.Args[min(1, len(os.Args)-1)] {
	case "fake-service":
		_ = svc.Run("", fakeService{})
	case "fake-program":
		_, _ = io.Copy(io.Discard, os.Stdin)
	case "fake-defender":
		fmt.Print(os.Getenv("SAYS"))
		if !strings.Contains(os.Getenv("SAYS"), "no threats") {
			os.Exit(2)
		}
	default:
		os.Exit(m.Run())
	}
}

// fakeService fails when it is stopped, if it was started with an argument.
type fakeService struct{}

func (fakeService) Execute(args []string, requests <-chan svc.ChangeRequest, status chan<- svc.Status) (bool, uint32) {
	status <- svc.Status{State: svc.Running, Accepts: svc.AcceptStop}
	for len(args) < 2 && (<-requests).Cmd != svc.Stop {
	}
	return false, uint32(len(args) - 1)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func needsAdministrator(t *testing.T) {
	if !windows.GetCurrentProcessToken().IsElevated() {
		t.Skip("only an administrator may do this")
	}
}

func TestServicesOfWindows(t *testing.T) {
	needsAdministrator(t)
	f := newFakeMachine(t)
	f.second = time.Second
	manager := must(mgr.Connect())
	s := must(manager.CreateService("Fake Web$1", must(os.Executable()), mgr.Config{}, "fake-service"))
	t.Cleanup(func() {
		_, _ = s.Control(svc.Stop)
		_ = s.Delete()
		_ = s.Close()
		_ = manager.Disconnect()
	})
	const name = "fake_web$1"
	does := func(verb, change string) {
		t.Helper()
		f.does("service."+verb, name)
		f.changed("service " + name + ": " + change)
	}
	does("disable", "manual -> disabled")
	f.fails("warren service enable", "service.start", name)
	does("enable", "disabled -> enabled")
	does("start", "stopped -> running")
	first := must(s.Query()).ProcessId
	does("restart", "running -> running")
	if must(s.Query()).ProcessId == first {
		t.Error("it was not restarted")
	}
	f.thing = "Fake_Web_1"
	f.does("service.restart")
	f.changed()
	does("stop", "running -> stopped")
	does("stop", "stopped -> stopped")

	_ = s.Start("fail")
	waittest.Until(t, "its failure", func() bool { return must(s.Query()).Win32ExitCode == 1 })
	f.does("service.restart")
	f.changed("service Fake_Web_1: failed -> running")
	f.fails("there is no service Fake_Web", "service.stop", "Fake_Web")
	f.fails("to stop warren itself", "service.stop", "Warren")
}

func TestProcessesOfWindows(t *testing.T) {
	f := newFakeMachine(t)
	f.second = time.Second
	path := filepath.Join(f.Root, "Fake Büro.exe")
	if err := os.WriteFile(path, must(os.ReadFile(must(os.Executable()))), 0o700); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), path, "fake-program")
	defer must(cmd.StdinPipe()).Close()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	f.fails("left alone", "process.kill", fmt.Sprint(cmd.Process.Pid, ":other"))
	f.fails("no signal HUP", "process.kill", "fake büro", "signal=HUP")
	f.fails("warren itself", "process.kill", fmt.Sprint(os.Getpid()))
	f.does("process.kill", "fake büro")
	f.changed(fmt.Sprintf("process %d (Fake Büro.exe): running -> ended", cmd.Process.Pid))
	_ = cmd.Wait()
	if (process{name: "LSASS.exe"}).protectionReason(0) == "" {
		t.Error("a process that Windows needs is not protected")
	}
}

func TestPowerOfWindows(t *testing.T) {
	needsAdministrator(t)
	f := newFakeMachine(t)
	var log []string
	f.showMessage = func(text string) { log = append(log, text) }
	f.initiateShutdown = func(reboot bool, seconds uint32) error { log = append(log, fmt.Sprint(reboot, seconds)); return nil }
	f.fails("still up", "power.reboot", "delay=60", "message=Grüße")
	f.saved = []byte(strings.Replace(string(f.saved), f.bootID(), "earlier", 1))
	f.does("power.reboot")
	f.changed("boot : earlier -> " + f.bootID())
	f.saved = nil
	f.does("power.shutdown", "delay=0")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := f.call(ctx, "power.shutdown", "delay=60"); err == nil {
		t.Error("a shutdown that was called off has succeeded")
	}
	equal(t, log, []string{
		"This machine will reboot in 1 minute. Grüße", "This machine will reboot now. Grüße", "true 0",
		"This machine will shut down now.", "false 20", "This machine will not shut down after all.",
	})
}

func TestPostureFixLocksTheScreen(t *testing.T) {
	needsAdministrator(t)
	const path, name = `SOFTWARE\Microsoft\Windows\CurrentVersion\Policies\System`, "InactivityTimeoutSecs"
	key, _, err := registry.CreateKey(registry.LOCAL_MACHINE, path, registry.ALL_ACCESS)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := key.GetIntegerValue(name); err == nil {
		t.Skip("this machine has a limit of its own")
	}
	t.Cleanup(func() { _, _ = key.DeleteValue(name), key.Close() })
	f := newFakeMachine(t)
	f.does("posture.fix", "screen-lock")
	seconds, _, _ := key.GetIntegerValue(name)
	equal(t, seconds, 900)
}

func TestScansByDefender(t *testing.T) {
	f := newFakeMachine(t)
	var says string
	f.scanLog = f.Root + `\log\findings.json`
	logged := func() (paths []string) {
		for _, found := range must(winsys.ScanFindings(f.scanLog)) {
			paths = append(paths, found.Path)
		}
		return paths
	}
	f.defenderCommand = func(ctx context.Context, args ...string) *exec.Cmd {
		if len(args) > 0 {
			equal(t, args, []string{"-Scan", "-ScanType", "3", "-File", f.Root, "-DisableRemediation"})
		}
		cmd := exec.CommandContext(ctx, must(os.Executable()), "fake-defender")
		cmd.Env = append(os.Environ(), "SAYS="+says)
		return cmd
	}
	says = "Scan starting...\r\nScan finished.\r\nScanning C:\\x found no threats.\r\n"
	f.does("virus.scan", f.Root+`\`)
	says = "Scanning C:\\x found 1 threats.\r\n\r\nThreat                  : Virus:DOS/EICAR_Test_File\r\nResources               : 1 total\r\n    file                : C:\\x\\a : b.com\r\n"
	f.fails("malware in 1 of", "virus.scan", f.Root)
	equal(t, f.output.String(), "C:\\x\\a : b.com: Virus:DOS/EICAR_Test_File FOUND\n")
	says = "Threat : Bad\r\n file : " + f.Root + "\\a.zip->b.exe\r\n"
	f.fails("malware in 1 of", "virus.scan", f.Root)
	says = "CmdTool: Failed with hr = 0x800106BA\r\n"
	f.fails("0x800106BA; Defender is off", "virus.scan", f.Root)
	equal(t, logged(), []string{f.Root + `\a.zip`, `C:\x\a : b.com`})
	says = "no threats"
	f.does("virus.scan", f.Root)
	equal(t, logged(), []string{`C:\x\a : b.com`})
	f.fails("runs Windows", "virus.scan", "/home")
	f.fails("invalid: ", "virus.scan", `\\server\share`)
}
