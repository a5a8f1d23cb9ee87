package inventory

import (
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/internal/testing/needtest"
)

func TestPasswordRules(t *testing.T) {
	const unix, quality = "password [success=1 default=ignore] pam_unix.so obscure", "password requisite /lib/security/pam_pwquality.so retry=3"
	f := newFakeMachine(t)
	f.start()
	equal(t, f.unread("password_rules"), "unsupported: the machine has no PAM rules for passwords")
	for _, c := range []struct {
		stack, folder, file string
		want                uint32
	}{
		{unix + " # minlen=20\nauth required pam_unix.so minlen=20", "", "", 6},
		{unix + " minlen=14\n#" + quality + " minlen=20", "", "minlen = 16", 14},
		{quality + "\n" + unix, "", "# minlen = 16", 8},
		{quality + "\n" + unix, "minlen=15", "", 15},
		{quality + "\n" + unix, "minlen=15", "minlen = 16\nminlen = 9 # why", 9},
		{quality + " minlen=10\n" + unix, "", "minlen = 16", 10},
		{"password requisite pam_passwdqc.so\n" + unix, "", "", 0},
	} {
		f.write("/etc/pam.d/common-password", c.stack)
		f.write(PasswordQualityFile+".d/a.conf", c.folder)
		f.write(PasswordQualityFile, c.file)
		f.after(checkInterval)
		equal(t, f.inventory().GetPasswordRules().GetMinLength(), c.want)
	}
	f.write("/etc/pam.d/common-password", unix)
	f.write("/etc/shadow", "root:*:1::::::\nann::1::::::\nwww:!:1::::::\n+::::::::\n")
	f.after(checkInterval)
	equal(t, f.inventory().GetPasswordRules(), &fleetv1.PasswordRules{MinLength: 6, EmptyPasswords: new(uint32(1))})
}

func TestScreenLockRules(t *testing.T) {
	f := newFakeMachine(t)
	f.start()
	equal(t, f.inventory().GetScreenLockRules(), &fleetv1.ScreenLockRules{})
	f.write("/usr/share/xsessions/xfce.desktop", "")
	f.after(time.Hour)
	equal(t, f.unread("screen_lock_rules"), "unsupported: warren reads the screen lock of GNOME and KDE only")

	f.write(PlasmaShell, "")
	for text, want := range map[string]*fleetv1.ScreenLockRules{
		"":                                       {IdleSeconds: 300},
		"[Daemon][$i]\nTimeout=10":               {IdleSeconds: 600, Enforced: true},
		"[$i]\n[Daemon]\nAutolock=false":         {Enforced: true},
		"[Daemon]\nAutolock[$i]=true\nTimeout=1": {IdleSeconds: 60},
		"[Greeter][$i]\nTimeout=1\nAutolock=false": {IdleSeconds: 300},
	} {
		f.write(KDELockFile, text)
		f.after(checkInterval)
		want.Desktop = "KDE"
		equal(t, f.inventory().GetScreenLockRules(), want)
	}
}

func TestFirewallDriftLowersTheScoreUntilItIsAccepted(t *testing.T) {
	needtest.Programs(t, "nft")
	needtest.Root(t)
	f := newFakeMachine(t)
	f.programs["nft"] = `exec unshare --net sh -ec 'nft -f rules; exec nft "$@"' sh "$@"`
	step := func(table, rule string, score float64) {
		t.Helper()
		f.write("rules", "table inet "+table+" {\nchain in { type filter hook input priority 0; policy drop; "+rule+" }\n}\n")
		f.start() // the accepted rules outlast a restart
		f.expectSeries(series.PostureScore, things{"": score})
	}
	// Besides, no reboot is needed and no virus scanner is installed.
	step("warren", "", 0.2) // a gateway's own table is no firewall
	step("t", "", 0.83)
	step("t", "tcp dport 23 accept;", 0.66)
	step("t", "", 0.83)
	step("t", "tcp dport 80 accept;", 0.66)
	f.write(AcceptedFirewallFile, f.inventory().GetFirewall().GetDigest()+"\n")
	step("t", "tcp dport 80 accept;", 0.83)

	f.boot()
	f.c.runRound(t.Context(), f.now, false)
	f.expectSeries(series.PostureScore, nil) // updates have not been read yet
}
