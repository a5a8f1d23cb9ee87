package win32

import (
	"errors"
	"testing"

	"golang.org/x/sys/windows/registry"
)

func TestAnUnsetSASPolicyIsSetForOneCall(t *testing.T) {
	underWine(t, "change a policy")
	key, _, err := registry.CreateKey(registry.LOCAL_MACHINE, sasPolicyKey, registry.ALL_ACCESS)
	if err != nil {
		t.Fatal(err)
	}
	defer key.Close()
	const unset, notSent = -1, -2
	policy := func() int {
		who, _, err := key.GetIntegerValue(sasPolicyValue)
		if err != nil {
			return unset
		}
		return int(who)
	}
	failure := errors.New("it was sent, and has failed")
	for before, want := range map[int]int{unset: 1, 0: notSent, 1: 1, 2: notSent, 3: 3} {
		if before != unset {
			if err := key.SetDWordValue(sasPolicyValue, uint32(before)); err != nil {
				t.Fatal(err)
			}
		}
		during := notSent
		err := withSASAllowed(func() error { during = policy(); return failure })
		if during != want || policy() != before || err == nil || errors.Is(err, failure) == (want == notSent) {
			t.Errorf("a policy of %d is %d during the call, want %d, and %d after it: %v", before, during, want, policy(), err)
		}
		_ = key.DeleteValue(sasPolicyValue)
	}
}
