package service

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"warren/internal/testing/needtest"
)

func TestAProgramThatSELinuxWouldNotStartIsRefused(t *testing.T) {
	needtest.Root(t)
	program := t.TempDir() + "/warren"
	fakeEnforce := t.TempDir() + "/enforce"
	for _, c := range []struct {
		enforce, label string
		refused        bool
	}{
		{"1", "admin_home_t:s0", true},
		{"1", "user_tmp_t:s0", true},
		{"1", "user_home_t", true},
		{"1", "bin_t:s0", false},
		{"1", "usr_t:s0", false},
		{"0", "admin_home_t:s0", false},
	} {
		if err := errors.Join(os.WriteFile(program, nil, 0o700), os.WriteFile(fakeEnforce, []byte(c.enforce), 0o600)); err != nil {
			t.Fatal(err)
		}
		if err := unix.Setxattr(program, "security.selinux", []byte("unconfined_u:object_r:"+c.label+"\x00"), 0); err != nil {
			t.Skipf("this machine cannot label files: %v", err)
		}
		if err := checkSELinuxLabel(program, fakeEnforce); (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
