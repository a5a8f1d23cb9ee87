package inventory

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/testing/needtest"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
)

const (
	pamDetails = "logname= uid=0 euid=0 tty=xrdp-sesman ruser= rhost= "
	unixFails  = "pam_unix(xrdp-sesman:auth): authentication failure; " + pamDetails + " user=bea"
	sssFails   = "pam_sss(xrdp-sesman:auth): authentication failure; " + pamDetails + "user=bea"
	sssPasses  = "pam_sss(xrdp-sesman:auth): authentication success; " + pamDetails + "user=bea"
	beasDesk   = "pam_unix(xrdp-sesman:session): session opened for user bea(uid=50001) by (uid=0)"
)

// TestEachWrongPasswordCountsOnce has twelve processes log the same messages, and then the user
// log in. In a file they log one after the other, and in the journal all at once.
func TestEachWrongPasswordCountsOnce(t *testing.T) {
	const (
		guess   = "error: PAM: Authentication failure for bea from 192.0.2.7"
		verbose = "Failed keyboard-interactive/pam for bea from 192.0.2.7 port PORT ssh2"
		hangsUp = "Connection closed by authenticating user bea 192.0.2.7 port PORT [preauth]"
		accepts = "Accepted keyboard-interactive/pam for bea from 192.0.2.7 port PORT ssh2"

		krb5Fails = "pam_krb5(xrdp-sesman:auth): authentication failure; logname=bea uid=0 euid=0 tty=xrdp-sesman ruser= rhost="
		ttyFails  = "pam_unix(login:auth): authentication failure; logname=LOGIN uid=0 euid=0 tty=/dev/tty1 ruser= rhost=  user=bea"
		ttyOpens  = "pam_unix(login:session): session opened for user bea(uid=50001) by LOGIN(uid=0)"
	)
	for name, c := range map[string]struct {
		messages []string
		failures int
		login    string
	}{
		"keyboard-interactive":    {[]string{guess, guess, guess, hangsUp}, 3, accepts},
		"sshd logs more":          {[]string{guess, verbose, guess, verbose, hangsUp}, 2, accepts},
		"without PAM's message":   {[]string{verbose, verbose, hangsUp}, 2, accepts},
		"sshd asks SSSD":          {[]string{strings.ReplaceAll(unixFails, "xrdp-sesman", "sshd"), accepts}, 0, accepts},
		"SSSD agrees":             {[]string{unixFails, sssPasses, beasDesk}, 0, beasDesk},
		"a session of a child":    {[]string{unixFails, sssPasses}, 0, beasDesk},
		"winbind agrees":          {[]string{unixFails, `pam_winbind(xrdp-sesman:auth): user 'CORP\bea' granted access`}, 0, beasDesk},
		"Kerberos agrees":         {[]string{unixFails, "pam_krb5(xrdp-sesman:auth): user bea authenticated as bea@CORP"}, 0, beasDesk},
		"a silent module agrees":  {[]string{krb5Fails, unixFails, beasDesk}, 0, beasDesk},
		"a local password":        {[]string{unixFails}, 1, beasDesk},
		"all modules refuse":      {[]string{krb5Fails, unixFails, sssFails}, 1, beasDesk},
		"SSSD alone refuses":      {[]string{sssFails}, 1, beasDesk},
		"winbind alone refuses":   {[]string{"pam_winbind(xrdp-sesman:auth): user 'bea' denied access (incorrect password or invalid membership)"}, 1, beasDesk},
		"LDAP alone refuses":      {[]string{"pam_ldap(xrdp-sesman:auth): Authentication failure; user=bea"}, 1, beasDesk},
		"wrong, and then right":   {[]string{unixFails, sssFails, unixFails, sssPasses}, 1, beasDesk},
		"the same with SSSD only": {[]string{sssFails, sssPasses}, 1, beasDesk},
		"another user gets in":    {[]string{unixFails, strings.ReplaceAll(sssPasses, "bea", "cem")}, 1, beasDesk},
		"the console asks again": {[]string{
			ttyFails, "FAILED LOGIN (1) on '/dev/tty1' FOR 'bea', Authentication failure", "FAILED LOGIN 2 FROM tty1 FOR bea, Authentication failure",
		}, 2, ttyOpens},
	} {
		const processes = 12
		var inTurn, atOnce []any
		message := func(process, step int) logged {
			return logged{100 + process, strings.ReplaceAll(c.messages[step], "PORT", fmt.Sprint(4000+process))}
		}
		for i := range processes * len(c.messages) {
			inTurn = append(inTurn, message(i/len(c.messages), i%len(c.messages)))
			atOnce = append(atOnce, message(i%processes, i/processes))
		}

		t.Run(name, func(t *testing.T) {
			for i, messages := range [][]any{inTurn, atOnce} {
				f := newFakeMachine(t)
				f.write("/var/log/auth.log", "")
				hasJournal := i == 1
				log := func(all ...any) {
					var text strings.Builder
					for _, m := range all {
						text.WriteString(f.lineOf(m.(logged)))
					}
					f.write("/var/log/auth.log", text.String())
				}
				if hasJournal {
					log = f.withJournal()
				}
				f.boot()
				f.c.sources = slices.DeleteFunc(f.c.sources, func(s *source) bool { return !strings.HasPrefix(s.section, "login_") })
				f.after(0)
				log(append(messages, logged{200, strings.ReplaceAll(c.login, "PORT", "5000")})...)
				f.after(2 * time.Minute)

				equal(t, f.countedFailures(), processes*c.failures)
				equal(t, len(f.c.state.Incidents), min(1, c.failures))
				if hasJournal {
					f.expectSeries(series.LoginsFailedLastHour, things{"": float64(processes * c.failures)})
				}
			}
		})
	}
}

func (f *fakeMachine) lineOf(m logged) string {
	return strings.Replace(f.authLine(m.text), "[7]", fmt.Sprintf("[%d]", m.pid), 1)
}

// countedFailures sums up the events login.failed.
func (f *fakeMachine) countedFailures() (sum int) {
	for _, e := range f.events() {
		if e.GetKind() == fleet.LoginFailed {
			sum += int(e.GetCount())
		}
	}
	return sum
}

func TestAReadingBetweenTwoModulesWaitsForTheSecond(t *testing.T) {
	f := newFakeMachine(t)
	log := f.withJournal()
	log(logged{1, unixFails})
	f.start()

	f.now = f.now.Add(time.Minute)
	log(logged{2, unixFails})
	f.after(0)
	log(logged{2, sssPasses}, logged{2, beasDesk})
	f.after(checkInterval)
	f.expect("bea logged in (remote desktop)")

	f.now = f.now.Add(time.Minute)
	log(logged{3, strings.ReplaceAll(sssFails, "bea", "hunter2")})
	f.after(0)
	f.after(checkInterval)
	f.after(checkInterval)
	f.expect("a login failed as an unknown user (remote desktop)")
	equal(t, strings.Contains(f.readText("state/"+stateFile), "hunter2"), false)
}

// TestGuessesAtARealSSHD runs sshd with accounts and PAM rules that exist only in its own mount
// namespace.
func TestGuessesAtARealSSHD(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "sshd", "ssh", "ssh-keygen", "openssl")
	if !netnstest.Enter(t) {
		return
	}
	f := newFakeMachine(t)
	f.write("/etc/passwd", "root:x:0:0::/root:/bin/sh\nsshd:x:99:99::/run/sshd:/bin/false\nann:x:1000:1000::/:/bin/sh\n")
	f.write("pam.d/sshd", "auth required pam_unix.so nodelay\naccount required pam_permit.so\nsession required pam_permit.so\n")
	f.write("askpass", "#!/bin/sh\necho $PASSWORD\n")
	f.write("/var/log/auth.log", "")
	f.write(btmpFile, "")
	f.write(wtmpFile, "")
	f.sh(`echo "ann:$(openssl passwd -6 right):19000::::::" >shadow; ssh-keygen -q -t ed25519 -N '' -f key; mkdir /run/sshd
		chmod 755 askpass; chmod 600 var/log/btmp
		mount --bind etc/passwd /etc/passwd; mount --bind shadow /etc/shadow; mount --bind pam.d /etc/pam.d; mount --bind var/log /var/log
		ip addr add 192.0.2.7/32 dev lo`)
	f.start()

	// The log has what sshd and PAM send to syslog, as rsyslog would write it.
	f.sh("cp -a /dev/null /dev/zero /dev/urandom /run; mount -t tmpfs none /dev; cp -a /run/null /run/zero /run/urandom /dev")
	syslog, err := net.ListenPacket("unixgram", "/dev/log")
	check(t, err)
	defer syslog.Close()
	messages := make(chan string, 1000)
	go func() { // it ends with the socket
		buffer := make([]byte, 4096)
		for n, _, err := syslog.ReadFrom(buffer); err == nil; n, _, err = syslog.ReadFrom(buffer) {
			messages <- string(buffer[len("<38>Jan  1 00:00:00 "):n])
		}
	}()
	logUntil := func(words string) {
		for ctx, message := waittest.Context(t), ""; !strings.Contains(message, words); {
			select {
			case message = <-messages:
				f.appendTo("/var/log/auth.log", f.now.Format(time.Stamp)+" web "+message+"\n")
			case <-ctx.Done():
				t.Fatalf("no %q in:\n%s", words, f.readText("/var/log/auth.log"))
			}
		}
	}

	for i, level := range []string{"INFO", "VERBOSE"} {
		port := fmt.Sprint(22 + i)
		f.write("config", "UsePAM yes\nPasswordAuthentication no\nKbdInteractiveAuthentication yes\nLogLevel "+level+"\nHostKey "+f.fullPath("key")+"\n")
		sshd := f.shell(t.Context(), `exec "$(command -v sshd)" -D -f "$ROOT/config" -o ListenAddress=192.0.2.7:`+port)
		check(t, sshd.Start())
		t.Cleanup(func() { _ = sshd.Wait() })
		logUntil("Server listening")

		ssh := `SSH_ASKPASS=./askpass SSH_ASKPASS_REQUIRE=force ssh -F none -o StrictHostKeyChecking=no -o UserKnownHostsFile=known -p ` + port + ` ann@192.0.2.7 true`
		for range 4 {
			f.sh("! PASSWORD=wrong " + ssh)
			logUntil("Connection closed by authenticating user")
		}
		f.sh("PASSWORD=right " + ssh)
		logUntil("Accepted ")

		f.c.state.Incidents = nil
		f.after(15 * time.Minute)
		equal(t, f.countedFailures(), 12*(i+1))
		f.expectSeries(series.LoginAfterFailures, things{"ann@192.0.2.7": 1})
		f.expectSeries(series.LoginsFailedLastHour, things{"": float64(12 * (i + 1))})
	}
}
