package console

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/node/fault"
)

func TestMessagesOfAPage(t *testing.T) {
	t.Parallel()
	good := `{"bearer":"b","open":{"device":"kiosk","user":"root","columns":80,"rows":24,"term":"xterm"}}`
	m, err := readTerminalRequest([]byte(good))
	if err != nil || m.Bearer != "b" || m.toShellOpen().GetDevice() != "kiosk" || m.toShellOpen().GetWindow().GetRows() != 24 || !m.toShellOpen().GetTerminal() {
		t.Errorf("%+v, %v", m, err)
	}
	for what, text := range map[string]string{
		"nothing": "", "no object": `"x"`, "null": "null", "no bearer": `{"open":{"device":"kiosk"}}`, "no device": `{"bearer":"b"}`,
		"an unknown field": `{"bearer":"b","open":{"device":"kiosk","argv":["id"]}}`, "more than one": good + good, "a negative size": strings.Replace(good, "80", "-1", 1),
		"a long name": strings.Replace(good, "kiosk", strings.Repeat("x", maxField+1), 1), "a long message": good + strings.Repeat(" ", maxFirstMessage),
	} {
		if m, err := readTerminalRequest([]byte(text)); !errors.Is(err, errInvalidMessage) {
			t.Errorf("%s: %+v, %v", what, m, err)
		}
	}
	if in, _, err := readControl([]byte(`{"window":{"columns":4294967295,"rows":3}}`)); err != nil || in.GetWindow().GetColumns() != maxWindowSize || in.GetWindow().GetRows() != 3 {
		t.Errorf("%v, %v", in, err)
	}
	if in, bearer, err := readControl([]byte(`{"bearer":"b"}`)); err != nil || bearer != "b" || in != nil {
		t.Errorf("%v, %q, %v", in, bearer, err)
	}
	if in, _, err := readControl([]byte(`{"acked":18446744073709551615}`)); err != nil || in.GetAcked() != 1<<64-1 {
		t.Errorf("%v, %v", in, err)
	}
	for what, text := range map[string]string{
		"nothing": "", "empty": "{}", "both": `{"acked":1,"window":{"columns":1,"rows":1}}`, "a fraction": `{"acked":1.5}`, "less than nothing": `{"acked":-1}`,
		"too much": `{"acked":18446744073709551616}`, "text": `{"acked":"1"}`, "another": `{"signal":"KILL"}`, "two": `{"acked":1}{"acked":2}`, "a list": `[1]`,
		"a bearer and more": `{"bearer":"b","acked":1}`, "no bearer": `{"bearer":""}`, "a long bearer": `{"bearer":"` + strings.Repeat("x", maxField+1) + `"}`,
	} {
		if in, _, err := readControl([]byte(text)); !errors.Is(err, errInvalidMessage) {
			t.Errorf("%s: %v, %v", what, in, err)
		}
	}
	text := encodeError(&fault.Error{Kind: fault.Denied, Message: "no", Hint: "yes", ID: "k3v9m2q7"})
	if string(text) != `{"error":{"hint":"yes","id":"k3v9m2q7","kind":"denied","message":"no"}}` {
		t.Errorf("an error reads %s", text)
	}
	text = encodeError(fault.New(fault.Denied, "no").Says(fault.NoUser, "kim"))
	if string(text) != `{"error":{"hint":"","id":"","kind":"denied","message":"no","said":{"code":"no-user","args":["kim"]}}}` {
		t.Errorf("an error with a code reads %s", text)
	}
	data, binary, err := encodeOutput(&warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Opened{Opened: &warrenv1.ShellOpened{
		Session: "s", OsUser: "anna", Path: &warrenv1.Path{Kind: "lan", RttMs: 1.5},
	}}})
	if err != nil || binary || !json.Valid(data) || !bytes.Contains(data, []byte(`"osUser":"anna"`)) || !bytes.Contains(data, []byte(`"rttMs":1.5`)) {
		t.Errorf("opened reads %s, %v", data, err)
	}
	if _, _, err := encodeOutput(&warrenv1.ShellOutput{}); !errors.Is(err, errInvalidMessage) {
		t.Errorf("empty output: %v", err)
	}
}

const resuming = `{"bearer":"b","challenge":"c","open":{"device":"kiosk","resume":{"terminal":"t","generation":2,"output":5000000000}}}`

func TestMessagesOfAHeldTerminal(t *testing.T) {
	t.Parallel()
	m, err := readTerminalRequest([]byte(resuming))
	if r := m.toShellOpen().GetResume(); err != nil || r.GetTerminal() != "t" || r.GetGeneration() != 2 || r.GetOutput() != 5e9 {
		t.Errorf("resume: %v, %v", r, err)
	}
	long := `"` + strings.Repeat("x", maxField+1) + `"`
	for good, bad := range map[string]string{`"t"`: long, `"c"`: long, "5000000000": "-1", "generation": "other"} {
		if _, err := readTerminalRequest([]byte(strings.Replace(resuming, good, bad, 1))); !errors.Is(err, errInvalidMessage) {
			t.Errorf("%.10s in place of %s: %v", bad, good, err)
		}
	}
	for text, want := range map[string]bool{
		`{"hangUp":true}`: true, `{"hangUp":false}`: false, `{"hangUp":true,"acked":1}`: false, `{"hangUp":true,"bearer":"b"}`: false,
	} {
		if in, _, err := readControl([]byte(text)); in.GetHangUp() != want || (err == nil) != want {
			t.Errorf("%s: %v, %v", text, in, err)
		}
	}
	data, _, err := encodeOutput(&warrenv1.ShellOutput{Output: &warrenv1.ShellOutput_Opened{Opened: &warrenv1.ShellOpened{
		Attached: &warrenv1.ShellAttached{Terminal: "t", Generation: 1, Output: 7},
	}}})
	if err != nil || !bytes.Contains(data, []byte(`"attached":{"generation":1,"input":0,"modes":"","output":7,"terminal":"t"}`)) {
		t.Errorf("opened reads %s, %v", data, err)
	}
}

func TestProof(t *testing.T) {
	t.Parallel()
	ring := func(b byte) *keyring { return newKeyring(bytes.Repeat([]byte{b}, 32), time.Now) }
	k := ring(1)
	if proof := k.answerChallenge("a"); proof != ring(1).answerChallenge("a") || proof == ring(2).answerChallenge("a") || proof == k.answerChallenge("b") {
		t.Error("a proof must depend on the key and the challenge, and on nothing else")
	}
	raw, err := base64.RawURLEncoding.DecodeString(k.encodeBearer(tokenClaims{expires: time.Unix(1, 0)}, 0, make([]byte, 8)))
	if err != nil || k.answerChallenge(string(raw[:bearerBodySize])) == base64.RawURLEncoding.EncodeToString(raw[bearerBodySize:]) {
		t.Errorf("a challenge yields the seal of a bearer (%v)", err)
	}
}

func FuzzFirst(f *testing.F) {
	f.Add([]byte(resuming))
	f.Add([]byte(`{"bearer":"b","open":{"device":"kiosk"}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := readTerminalRequest(b)
		if err != nil {
			if !errors.Is(err, errInvalidMessage) {
				t.Fatalf("error %v does not wrap errMessage", err)
			}
			return
		}
		if m.Bearer == "" || m.Open.Device == "" || len(m.Bearer)+len(m.Open.Device)+len(m.Open.User)+len(m.Open.Term) > 4*maxField {
			t.Fatalf("accepted %+v", m)
		}
	})
}

func FuzzControl(f *testing.F) {
	f.Add([]byte(`{"window":{"columns":80,"rows":24}}`))
	f.Add([]byte(`{"acked":1}`))
	f.Add([]byte(`{"hangUp":true}`))
	f.Add([]byte(`{"bearer":"b"}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		in, bearer, err := readControl(b)
		if err != nil {
			if !errors.Is(err, errInvalidMessage) {
				t.Fatalf("error %v does not wrap errMessage", err)
			}
			return
		}
		switch i := in.GetInput().(type) {
		case nil:
			if bearer == "" || len(bearer) > maxField {
				t.Fatalf("accepted the bearer %q", bearer)
			}
		case *warrenv1.ShellInput_Acked, *warrenv1.ShellInput_HangUp:
		case *warrenv1.ShellInput_Window:
			if i.Window.GetColumns() > maxWindowSize || i.Window.GetRows() > maxWindowSize {
				t.Fatalf("accepted %v", in)
			}
		default:
			t.Fatalf("accepted %v", in)
		}
	})
}

// FuzzBearer: only what the keyring made is a bearer, to the last bit.
func FuzzBearer(f *testing.F) {
	now := time.Unix(1_800_000_000, 0)
	k := newKeyring(make([]byte, 32), func() time.Time { return now })
	good := k.encodeBearer(tokenClaims{uid: 1000, expires: now.Add(time.Hour)}, 1000, make([]byte, 8))
	f.Add(good)
	f.Add(good + "=")
	f.Add("")
	f.Fuzz(func(t *testing.T, bearer string) {
		p, err := k.verifyBearer(bearer, 1000)
		if err == nil && bearer != good {
			t.Fatalf("%q is taken for user %d", bearer, p.uid)
		}
		if err != nil && (bearer == good || !errors.Is(err, errInvalidBearer)) {
			t.Fatalf("%q: %v", bearer, err)
		}
	})
}
