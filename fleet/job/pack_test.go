package job

import (
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/mesh/identity"
)

// crowd is a job for one machine, and for so many sensors of three sources whose names are random.
func crowd(t testing.TB, sensors int) *Job {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	d := Draft{
		Manifest: &jobv1.Manifest{Mesh: make([]byte, len(identity.MeshID{})), Version: 1, User: "root", Expires: 1},
		Work:     &jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: SensorSet, Args: []string{"interval=60"}}}},
		Targets:  []ed25519.PublicKey{key.Public().(ed25519.PublicKey)},
	}
	for i := range sensors {
		random, poller := sha256.Sum256(fmt.Append(nil, i)), sha256.Sum256([]byte{byte(i % 3)})
		name := fmt.Sprintf("shellyplus1pm-%x.plant-%d", random[:8], i%3)
		d.Polled = append(d.Polled, &jobv1.Polled{Device: fleet.DeviceID(fmt.Sprintf("%x", poller[:8]), name), Name: name, Poller: poller[16:]})
	}
	j, err := d.Sign(key)
	if err != nil {
		t.Fatal(err)
	}
	return j
}

func TestTheLargestJobFitsADocument(t *testing.T) {
	j := crowd(t, MaxTargets-1)
	if size := proto.Size(j.Signed); size > 700<<10 {
		t.Errorf("it has %d KiB", size>>10)
	}
	for _, i := range []int{0, MaxTargets - 2, MaxTargets - 1} {
		a, _ := j.Assign(j.Targets[i])
		if !provesTarget(j.Manifest, a, j.Targets[i][:]) || !proto.Equal(j.provenDevice(a), j.Polled[j.Targets[i]]) {
			t.Errorf("target %d is not proven", i)
		}
	}
	if len(j.Polled) != MaxTargets-1 || len(crowd(t, packThreshold-1).Signed.GetPacked()) > 0 {
		t.Errorf("%d devices, or a small job is packed", len(j.Polled))
	}
}

func TestPackedTargetsAreThoseSigned(t *testing.T) {
	j := crowd(t, packThreshold)
	packed := j.Signed.GetPacked()
	for name, other := range map[string][]byte{
		"none": nil, "cut": packed[:len(packed)/2], "fewer": packLeaves(j.leaves[1:packThreshold]), "more": crowd(t, packThreshold+2).Signed.GetPacked(),
		"a flood": packLeaves(make([]*jobv1.Target, 1<<18)),
	} {
		forged := proto.CloneOf(j.Signed)
		forged.Packed = other
		if !errors.Is(second(Open(forged)), ErrInvalid) {
			t.Errorf("%s: it opens", name)
		}
	}
}

func second(_ *Job, err error) error { return err }

func FuzzUnpack(f *testing.F) {
	f.Add(packLeaves(crowd(f, 3).leaves[:3]))
	f.Fuzz(func(t *testing.T, packed []byte) {
		if leaves, _ := unpackLeaves(packed, 3); len(leaves) > 3 {
			t.Errorf("%d leaves", len(leaves))
		}
	})
}

func BenchmarkSign(b *testing.B) {
	for b.Loop() {
		b.ReportMetric(float64(proto.Size(crowd(b, 10_000).Signed))/10_000, "B/target")
	}
}
