package service

import (
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/windows"

	"warren/node/fault"
	"warren/node/platform"
)

// TestMain is also the service: its node answers, and ends as its member file says.
func TestMain(m *testing.M) {
	if !slices.Contains(os.Args, "--service") {
		os.Exit(m.Run())
	}
	dir := platform.Dir(os.Args[2])
	os.Exit(fault.ExitCode(Run(context.Background(), dir, func(ctx context.Context, log io.Writer, _ <-chan struct{}) error {
		if text, _ := os.ReadFile(dir.Path("member")); string(text) == "revoked" {
			return fault.New(fault.Denied, "this machine was revoked")
		}
		l, err := platform.Listen(ctx, dir)
		if err != nil {
			return err
		}
		fmt.Fprintln(log, "ready")
		defer context.AfterFunc(ctx, func() { _ = l.Close() })()
		for {
			c, err := l.Accept()
			if err != nil {
				return nil
			}
			_ = c.Close()
		}
	})))
}

func TestTheServicesLife(t *testing.T) {
	if windows.NewLazySystemDLL("ntdll.dll").NewProc("wine_get_version").Find() != nil {
		t.Skip("it would replace this machine's own service")
	}
	dir := platform.Dir(t.TempDir() + `\Groß und klein`)
	install := func(member string) (bool, error) {
		if member != "" {
			if err := os.WriteFile(dir.Path("member"), []byte(member), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		return Install(t.Context(), platform.Program(), dir, true)
	}
	if changed, err := install(""); err != nil || !changed || Active(t.Context()) {
		t.Fatalf("outside a mesh: changed %v, %v; want it installed and not started", changed, err)
	}
	if _, err := install("revoked"); err == nil || !strings.Contains(fault.Format(err), LogFile(dir)) {
		t.Errorf("a node that cannot run: %v; want its log named", err)
	}
	if changed, err := install("member"); err != nil || changed || !Active(t.Context()) || !dir.Answers() {
		t.Fatalf("in a mesh: changed %v, %v; want it running", changed, err)
	}
	task := os.Getenv("SystemRoot") + `\System32\Tasks\warren`
	for range 2 { // as at a repair
		if err := RetryStarts(t.Context()); err != nil {
			t.Error(err)
		}
	}
	if text, err := os.ReadFile(task); !strings.Contains(string(text), "Starts the service warren again") {
		t.Errorf("the scheduled task is %s, %v", text, err)
	}
	if err := Uninstall(t.Context()); err != nil || dir.Answers() {
		t.Errorf("uninstall: %v; want the node stopped", err)
	}
	if _, err := os.Stat(task); err == nil {
		t.Error("the scheduled task is left")
	}
	if there, err := Installed(); there || err != nil {
		t.Errorf("installed afterwards: %v, %v", there, err)
	}
	log, err := os.ReadFile(LogFile(dir))
	for _, want := range []string{"this machine was revoked", "ready", "was asked to stop"} {
		if !strings.Contains(string(log), want) {
			t.Errorf("the log lacks %q: %s%v", want, log, err)
		}
	}
}

func TestWhatTheServiceIsStartedAgainAfter(t *testing.T) {
	for err, want := range map[error]bool{
		fault.New(fault.Denied, "revoked"):                                true,
		fault.New(fault.Invalid, "warren.yaml: line 1"):                   true,
		fault.New(fault.Conflict, "port in use"):                          false,
		fault.New(fault.Internal, "a defect"):                             false,
		fault.New(fault.Invalid, "listen: %w", windows.WSAEADDRNOTAVAIL):  false,
		fault.New(fault.Denied, "write: %w", windows.ERROR_ACCESS_DENIED): false,
	} {
		if isPermanent(err) != want {
			t.Errorf("%v: final is %v", err, !want)
		}
	}
}

// Wine keeps neither the trigger nor the action of a task, so they are read here.
func TestTheTaskStartsTheServiceAfterAFailedStartAlone(t *testing.T) {
	var task struct {
		Triggers struct {
			All []struct {
				XMLName      xml.Name
				Subscription string
			} `xml:",any"`
		}
		Command   string `xml:"Actions>Exec>Command"`
		Arguments string `xml:"Actions>Exec>Arguments"`
	}
	_, text, _ := strings.Cut(fmt.Sprintf(retryTask, serviceName, `C:\S`), "?>")
	if err := xml.Unmarshal([]byte(text), &task); err != nil || len(task.Triggers.All) != 1 || task.Command+" "+task.Arguments != `C:\S\sc.exe start warren` {
		t.Fatalf("the task is %+v, %v", task, err)
	}
	var events struct {
		Select string `xml:"Query>Select"`
	}
	trigger := task.Triggers.All[0]
	err := xml.Unmarshal([]byte(trigger.Subscription), &events)
	if trigger.XMLName.Local != "EventTrigger" || !strings.Contains(events.Select, "EventID=7000]") || !strings.Contains(events.Select, "='warren'") {
		t.Errorf("the trigger is %+v, %v", trigger, err)
	}
}
