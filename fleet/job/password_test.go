package job

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
)

func TestOnlyPollersReadASensorsPassword(t *testing.T) {
	f := newFleet(2)
	typed := []string{"PIN=hunter2", "interval=60", "code="}
	d := f.draft(1)
	d.Work = &jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: SensorSet, Args: typed}}}
	d.Passwords = Passwords{Keys: []string{"pin", "code"}, Pollers: []ed25519.PublicKey{f[0].Public()}}
	signed := must(d.Sign(tom))
	if bytes.Contains(must(proto.Marshal(signed.Signed)), []byte("hunter2")) {
		t.Error("the signed job has the password")
	}
	if got, want := Summary(signed.Work), "sensor set PIN=[secret] interval=60 code="; got != want {
		t.Errorf("the summary is %q, want %q", got, want)
	}

	j := Accepted{Header: signed.Header, Work: signed.Work}
	if got := must(j.PolledArgs(f[0])); !slices.Equal(got, typed) {
		t.Errorf("the poller gets %q, want %q", got, typed)
	}
	if got, err := j.PolledArgs(f[1]); !errors.Is(err, ErrPasswordSealed) {
		t.Errorf("another machine gets %q, %v", got, err)
	}
	j.Manifest.Author = public(anna)
	if got, err := j.PolledArgs(f[0]); !errors.Is(err, ErrPasswordSealed) {
		t.Errorf("another author's job with the same options gets %q, %v", got, err)
	}
}
