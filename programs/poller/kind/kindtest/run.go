package kindtest

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/series"
	"warren/fleet/source"
	"warren/programs/poller/kind"
)

const (
	// badTargetTimeout is the timeout for polling a target that misbehaves.
	badTargetTimeout = 300 * time.Millisecond
	// gracePeriod is how long after its timeout a poll may take to end and to tidy up on a loaded
	// machine.
	gracePeriod = 5 * time.Second
)

// Run checks that a kind keeps the contract of package kind. good must describe a device that is
// online. Run also polls bad targets, which are copies of good whose host and port lead to a server
// that misbehaves. A kind that sweeps subnets is not tried on bad targets.
func Run(t *testing.T, k kind.Kind, good Device) {
	t.Helper()
	t.Run("description", func(t *testing.T) { checkDescription(t, k) })

	t.Run("good", func(t *testing.T) {
		s := good.Source(t, k)
		p, err := k.Open(s)
		if err != nil {
			t.Fatal(err)
		}

		for range 2 { // the second poll has rates
			r, err := pollChecked(t, p, time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			CheckReading(t, r, good.Secret)
			if len(r.Findings) == 0 {
				t.Error("a test would show no finding")
			}
		}
		if _, remote := s.Dialer.LastEndpoints(); !remote.IsValid() && !s.Target.Subnet.IsValid() {
			t.Error("the Dialer has seen no connection")
		}
	})

	t.Run("dialer", func(t *testing.T) {
		s := good.Source(t, k)
		s.Dialer = &kind.Dialer{} // this Dialer allows no host
		p, err := k.Open(s)
		if err != nil {
			return
		}
		// The poll has to fail. A sweep of a subnet may succeed instead, but must then find no
		// host.
		if r, err := pollChecked(t, p, gracePeriod); err == nil && (!s.Target.Subnet.IsValid() || len(r.Hosts) > 0) {
			t.Error("the device was reached although the Dialer refuses it")
		}
	})

	if k.GetTarget() == agentlessv1.TargetForm_TARGET_FORM_SUBNET {
		return
	}

	var wg sync.WaitGroup
	for name, respond := range badTargets() {
		wg.Go(func() { t.Run(name, func(t *testing.T) { checkBadTarget(t, k, good, respond) }) })
	}
	wg.Wait()
}

// checkDescription checks the kind's name, help, class, example and options.
func checkDescription(t *testing.T, k kind.Kind) {
	validName := regexp.MustCompile(`^[a-z][a-z0-9]*(-[a-z0-9]+)*$`)
	isBadlyDescribed := !validName.MatchString(k.GetName()) || !strings.HasSuffix(k.GetHelp(), ".")
	if isBadlyDescribed || k.GetTarget() == 0 || k.Timeout <= 0 {
		t.Error("a kind needs a name, a sentence of help, the form of its target and a timeout")
	}
	if !slices.Contains(strings.Split("switch,router,firewall,access point,printer,ups,pdu,storage,server,vm,sensor,service,other", ","), k.Class) {
		t.Errorf("there is no class %q", k.Class)
	}
	if _, err := source.ParseTarget(k.Kind, k.GetExample()); err != nil {
		t.Errorf("the example %q: %v", k.GetExample(), err)
	}
	if k.GetNeedsSecret() && k.GetSecret() == "" {
		t.Error("it does not say what its secret is")
	}
	if source.OptionOf(k.Kind, "timeout").GetType() != kind.DurationOption {
		t.Error("it lacks the option kind.Timeout")
	}

	// An option must not have the name of one of the command's own flags, or of another option.
	takenNames := strings.Fields("poller site customer tag every secret-file target json yes state dry-run help")
	for _, o := range k.GetOptions() {
		hasBadName := !validName.MatchString(o.GetName()) || slices.Contains(takenNames, o.GetName())
		if hasBadName || o.GetType() == 0 || o.GetHelp() == "" {
			t.Errorf("--%s needs a name of its own, a type and help", o.GetName())
		}
		if _, err := regexp.Compile(o.GetPattern()); err != nil || (o.GetPattern() == "") != (o.GetForm() == "") {
			t.Errorf("--%s needs both a valid pattern and its form, or neither", o.GetName())
		}
		takenNames = append(takenNames, o.GetName())
	}
}

// checkBadTarget polls a target that misbehaves by calling respond. The poll has to fail with an
// error that people understand, and must leave no socket open.
func checkBadTarget(t *testing.T, k kind.Kind, d Device, respond responder) {
	address := serveBadTarget(t, respond)
	if u, err := url.Parse(d.Target); err == nil && k.GetTarget() == agentlessv1.TargetForm_TARGET_FORM_URL {
		u.Host = address.String()
		d.Target = u.String()
	} else {
		d.Target = address.String()
	}

	r, err := pollChecked(t, Open(t, k, d), badTargetTimeout)
	CheckReading(t, r, d.Secret)
	switch {
	case err == nil && (respond == nil || !d.OnlyConnects):
		t.Error("the device is online")
	// A kind that only connects rightly takes any open port to be online.
	case err == nil:
	case errors.Is(err, kind.ErrUnable):
		t.Errorf("the poller takes the blame: %v", err)
	case containsSecret(err.Error(), d.Secret):
		t.Errorf("the error holds the secret: %v", err)
	case regexp.MustCompile(`^$|context deadline|context canceled|i/o timeout|closed network connection|^(unexpected )?EOF$|%!`).MatchString(err.Error()):
		t.Errorf("the error is not for people (kind.Source has Explain): %q", err)
	}

	// Look for an open socket to the target in the kernel's tables. Their columns are number, local
	// address, remote address, five others, user, timeout and inode. 0100007F is 127.0.0.1.
	openSocket := regexp.MustCompile(fmt.Sprintf(`(?m)^ *\d+: \S+ \S*0100007F:%04X( +\S+){6} +[1-9].*`, address.Port()))
	expectGone(t, "a socket", func() (leaked []byte) {
		for _, table := range []string{"tcp", "udp", "tcp6", "udp6"} {
			text, _ := os.ReadFile("/proc/self/net/" + table)
			leaked = append(leaked, openSocket.Find(text)...)
		}
		return leaked
	})
}

// pollChecked polls once, and fails the test if the poll outlasts its timeout or leaks a goroutine.
func pollChecked(t *testing.T, p kind.Prober, timeout time.Duration) (*kind.Reading, error) {
	t.Helper()
	r := kind.NewReading()
	ended := make(chan error, 1)
	label := rand.Text()
	go pprof.Do(t.Context(), pprof.Labels("poll", label), func(ctx context.Context) { // its goroutines inherit the label
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		ended <- p.Poll(ctx, r)
	})

	select {
	case err := <-ended:
		expectGone(t, "a goroutine", func() []byte {
			var stacks bytes.Buffer
			if err := pprof.Lookup("goroutine").WriteTo(&stacks, 1); err != nil {
				t.Fatal(err)
			}
			return regexp.MustCompile(label + `.*(\n.+)*`).Find(stacks.Bytes())
		})
		return r, err
	case <-time.After(timeout + gracePeriod):
		t.Fatal("the poll goes on after its context has ended")
		return nil, nil
	}
}

// expectGone waits until find returns nothing. If that takes too long, it fails the test and prints
// find's last result.
func expectGone(t *testing.T, resource string, find func() []byte) {
	t.Helper()
	for pause := time.Millisecond; ; pause *= 2 {
		leaked := find()
		if len(leaked) == 0 {
			return
		}
		if pause > gracePeriod {
			t.Fatalf("the poll has left %s: %s", resource, leaked)
		}
		time.Sleep(pause)
	}
}

// CheckReading fails the test if r has an invalid or duplicate series, an unsafe text or the secret.
func CheckReading(t *testing.T, r *kind.Reading, secret string) {
	t.Helper()
	validName := regexp.MustCompile(`^[a-zA-Z_:][a-zA-Z0-9_:]*$`)
	seen := map[string]bool{}
	for _, s := range r.Series {
		labels := map[string]string{}
		for pair := range slices.Chunk(s.GetLabels(), 2) {
			isMalformed := len(pair) != 2 || !validName.MatchString(pair[0]) || pair[1] != series.LabelValue(pair[1])
			if isMalformed || slices.Contains([]string{"node", "site", "customer", "tags"}, pair[0]) {
				t.Fatalf("%v has a label that is not allowed", s)
			}
			labels[pair[0]] = pair[1]
		}

		key := fmt.Sprint(s.GetName(), labels)
		hasBadName := !validName.MatchString(s.GetName()) || s.GetName() == series.AgentlessUp
		hasBadLabels := len(labels) > source.MaxLabels || 2*len(labels) != len(s.GetLabels())
		if hasBadName || hasBadLabels || seen[key] {
			t.Errorf("%v is invalid or a duplicate", s)
		}
		seen[key] = true
	}

	poll := &agentlessv1.Poll{Inventory: r.Inventory, Events: r.Events, Findings: r.Findings, Hosts: r.Hosts}
	forEachString(poll.ProtoReflect(), func(text string) {
		if strings.TrimSpace(text) != kind.Text(text) || containsSecret(text, secret) {
			t.Errorf("%q has not gone through kind.Text, or holds the secret", text)
		}
	})

	poll.Series = r.Series
	if _, err := source.Encode(&agentlessv1.Report{Polls: []*agentlessv1.Poll{poll}}); err != nil {
		t.Errorf("the reading cannot be reported: %v", err)
	}
}

// containsSecret reports whether text contains a line of the secret. It ignores lines that are
// short enough to be an ordinary word.
func containsSecret(text, secret string) bool {
	return slices.ContainsFunc(strings.Split(secret, "\n"), func(line string) bool { return len(line) > 6 && strings.Contains(text, line) })
}

// forEachString calls fn with every string in m and in its nested messages.
func forEachString(m protoreflect.Message, fn func(string)) {
	visit := func(v protoreflect.Value) {
		switch v := v.Interface().(type) {
		case string:
			fn(v)
		case protoreflect.Message:
			forEachString(v, fn)
		}
	}

	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		for i := 0; field.IsList() && i < v.List().Len(); i++ {
			visit(v.List().Get(i))
		}
		visit(v)
		return true
	})
}
