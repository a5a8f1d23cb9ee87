# A terminal beside one of sshd, closed accounts, and root's way in when PAM or the
# directory fails. libnss-extrausers stands in for a directory. Read by test/systemd.sh.
# shellcheck shell=bash disable=SC2016

founded
joined
machine=$work/root
directory=$machine/var/lib/extrausers

sed -i -E 's/^(passwd|group|shadow):.*/& extrausers/' "$machine/etc/nsswitch.conf"
printf '%s\n' dora:x:7001:7001::/home/dora:/bin/bash dirk:x:7002:7001::/home/dirk:/bin/bash >"$directory/passwd"
printf '%s\n' 'dora:*:19000::::::' 'dirk:*:19000:::::1:' >"$directory/shadow"
printf '%s\n' dora:x:7001: project:x:7100:lena,dora >"$directory/group"
printf '%s\n' 'lena soft nofile 2000' 'lena hard nproc 50' 'lena soft core 1000' 'root soft nofile 3000' >"$machine/etc/security/limits.d/lab.conf"
echo 'SITE DEFAULT=lab' >>"$machine/etc/security/pam_env.conf"
echo 'session optional pam_umask.so umask=077' >>"$machine/etc/pam.d/common-session"

# sees USER ARGUMENT ... is what a terminal shows.
sees() { box timeout 60 /opt/tech --state /root/tech shell box --user "$1" -t -n -- "${@:2}" | tr -d '\r'; }
refused "a missing home is named" 0 '"/home/dora" does not exist' sees dora pwd
echo 'session required pam_mkhomedir.so' >>"$machine/etc/pam.d/common-session"
same "the first login makes a home" "$(sees dora pwd)" /home/dora

cat >"$machine/opt/describe" <<'SCRIPT'
#!/bin/bash
id
pwd
umask
nice
setarch -R cat /proc/self/personality
cat /proc/self/limits
grep -E '^(Sig(Blk|Ign)|NoNewPrivs|Cap(Inh|Amb))' /proc/self/status
echo "login: $(logname) $(cat /proc/self/loginuid)"
echo "who: $(who -m | cut -d' ' -f1)"
test -t 0 && stat -c '%U %G %a' "$(tty)"
sed -n "s/^0::\(.*\)session-$XDG_SESSION_ID.scope/session in \1/p" /proc/self/cgroup
loginctl --no-pager show-session "$XDG_SESSION_ID" -p Name -p Type -p Class -p State
echo "user services: $(systemctl --user is-active default.target)"
env | grep -Ev '^(SSH_.*|WARREN_.*|XDG_SESSION_ID|MOTD_SHOWN|MAIL|PATH|TERM|SHLVL|_)=' | sort
SCRIPT
chmod 755 "$machine/opt/describe"
box ssh-keygen -q -t ed25519 -N '' -f /root/key
install -m 644 "$machine/root/key.pub" "$machine/etc/ssh/lab_keys"
echo 'AuthorizedKeysFile /etc/ssh/lab_keys' >"$machine/etc/ssh/sshd_config.d/lab.conf"
box systemctl restart ssh
by_sshd() { box timeout 60 ssh -n -i /root/key -o BatchMode=yes -o StrictHostKeyChecking=no -o LogLevel=error "$@" | tr -d '\r'; }
# like_sshd NAME USER compares the two terminals. warren's comes first, so that it cannot
# profit from the other login.
like_sshd() {
	sees "$2" /opt/describe >"$work/ours"
	by_sshd -tt "$2@127.0.0.1" /opt/describe | diff -u - "$work/ours" || fail "$1: it differs from sshd's"
	echo "ok  $1 equals sshd's in $(wc -l <"$work/ours") lines"
}
like_sshd "the terminal of a local user with a locked password" lena
for line in '7100(project)' '^0077$' 'open files *2000' 'login: lena 1000' 'who: lena' '^session in' 'user services: active' SITE=lab; do
	grep -q "$line" "$work/ours" || fail "neither terminal has: $line"
done
like_sshd "the terminal of a directory's user" dora
like_sshd "root's terminal" root
same "a command without a terminal equals sshd's" "$(tech shell box --user lena -n -- /opt/describe)" "$(by_sshd lena@127.0.0.1 /opt/describe)"
tech ssh-config >"$machine/root/ssh.conf" 2>/dev/null
by_proxy() { box timeout 60 ssh -n -F /root/ssh.conf "$@"; }
same "so does a terminal of ssh through warren" "$(by_proxy -qtt -o SendEnv=LANG lena@box /opt/describe | tr -d '\r')" "$(by_sshd -tt lena@127.0.0.1 /opt/describe)"
refused "a job has the directory's groups" 0 project tech run box --user lena -- id
logged_out() { [ -z "$(box who /run/utmp)$(box loginctl list-sessions --no-legend)$(box pgrep -x su)" ]; }
until_true logged_out
refused "all are logged out, and last has them" 0 'lena .* warren/' box last
refused "a missing locale and terminal type fall back" 0 '^UTF-8 xterm-256color' box env LANG=de_DE.UTF-8 TERM=xterm-ghostty \
	/opt/tech --state /root/tech shell box --user lena -t -n -- sh -c 'echo $(locale charmap) $TERM'

# A login outlives the node, and ends with its terminal.
tech shell box --user lena -t -n -- \
	sh -c 'echo started; until test -e /tmp/restarted; do sleep 0.2; done; who -m; systemctl --user is-active default.target; exit 7' >"$work/shown" 2>&1 &
terminal=$!
until_true grep -q started "$work/shown"
echo 'desktop-user: gone' >"$machine/var/lib/warren/warren.yaml"
box systemctl restart warren
box touch /tmp/restarted
code=0
wait "$terminal" || code=$?
same "a terminal gives its exit code after a restart" "$code" 7
same "... and was still a login" "$(grep -cE '^lena |^active' "$work/shown")" 2
until_true logged_out

# bindfs stands in for a file server, which first keeps root out and then hangs.
sed -i /pam_mkhomedir/d "$machine/etc/pam.d/common-session" # it fails for such a home
box useradd --create-home --shell /bin/bash nils
box sh -ec 'test -e /dev/fuse || mknod -m 666 /dev/fuse c 10 229; mv /home/nils /srv/nils; install -d -o nils /home/nils'
box systemd-run -q --unit home --uid nils bindfs -f --no-allow-other -o attr_timeout=0 /srv/nils /home/nils
until_true box grep -q /home/nils /proc/mounts
same "a terminal starts in a home that is closed to root" "$(sees nils pwd)" /home/nils
same "... as does a job" "$(tech run box --user nils -- pwd)" /home/nils
tech cp --user nils /etc/hostname box:copied 2>/dev/null
same "... and a copy" "$(box ls /srv/nils)" copied
box systemctl kill --signal STOP home
refused "a job whose home hangs ends at its timeout" 255 'timed out\|timeout' box timeout -s KILL 60 /opt/tech --state /root/tech run box --user nils --timeout 2s -- true
box systemctl kill --signal CONT home
box systemctl stop home
box usermod --shell /usr/sbin/nologin nils

# Closed accounts.
box useradd --create-home --shell /bin/bash --expiredate 1970-01-02 gone
refused "an expired account gets no terminal" 3 '"gone" has expired' sees gone id
refused "... nor one of the directory" 3 '"dirk" has expired' sees dirk id
refused "... and is not offered" 3 'you can choose root, lena, or' tech shell box --user gone -- id
refused "... nor a copy" 3 'has expired' tech cp --user gone /etc/hostname box:copied
refused "... nor a job" 3 'has expired' tech run box --user gone -- id
refused "... nor ssh" 255 'has expired' by_proxy gone@box id
refused "... nor sftp" 255 'has expired' box sftp -F /root/ssh.conf -b /dev/null gone@box
refused "... nor a forward of ssh" 255 'has expired' by_proxy -W 127.0.0.1:22 gone@box
CGO_ENABLED=0 go build -o "$machine/opt/look" ./test/look
echo "127.0.0.1 localhost" >>"$machine/etc/hosts"
refused "... nor a virtual desktop" 1 'has expired' box timeout 30 /opt/look "$(tech desktop box --no-open)" box
box chage -E -1 gone
box /opt/look "$(tech desktop box --no-open)" box >"$work/looks" 2>&1 &
until_true says '^a picture$' cat "$work/looks"
box chage -E 1 gone
refused "... nor one that runs already" 1 'has expired' box timeout 30 /opt/look "$(tech desktop box --no-open)" box
box pkill -x look
box chage -E -1 -d 0 gone
refused "a password that must be changed is named" 3 'change your password' sees gone id
root_gets_in() { refused "$1" 0 '^uid=0' sees root id; }
box chage -E 1 root
root_gets_in "root gets in although it has expired"
box chage -E -1 root

echo 'Back at noon.' >"$machine/etc/nologin"
refused "/etc/nologin keeps a user out" 3 'Back at noon' sees lena id
refused "... also of copies" 3 /etc/nologin tech cp --user lena /etc/hostname box:copied
same "... but not of jobs" "$(tech run box --user lena -- id -un)" lena
root_gets_in "... and lets root in"
rm "$machine/etc/nologin"

# PAM's account rules, for a remote login.
echo 'account required pam_access.so' >>"$machine/etc/pam.d/common-account"
printf '%s\n' +:lena:LOCAL -:lena:ALL -:gone:ALL >>"$machine/etc/security/access.conf"
refused "a user who may only log in locally gets no terminal" 3 PAM sees lena id
refused "... nor a copy" 3 PAM tech cp --user lena /etc/hostname box:copied
refused "... nor a job" 3 PAM tech run box --user lena -- id
tech job create box --name probe --check 10s --user lena -- true >/dev/null 2>&1
until_true says PAM tech job show probe
echo "ok  ... nor a check"
tech job cancel probe --yes >/dev/null 2>&1
box chage -d 19000 gone
refused "a user whom PAM refuses gets no virtual desktop" 1 PAM box timeout 30 /opt/look "$(tech desktop box --no-open)" box
sed -i '$d' "$machine/etc/pam.d/common-account"

# PAM fails.
echo 'session required pam_missing.so' >>"$machine/etc/pam.d/common-session"
refused "a broken PAM refuses a user" 3 'PAM opened no session: .*Module is unknown' sees lena id
root_gets_in "... and lets root in"
sed -i '$s|pam_missing.so|pam_exec.so /bin/sleep 600|' "$machine/etc/pam.d/common-session"
root_gets_in "so does a PAM that hangs"
grep -q 'did not answer in time' "$work/last" || fail "root was not told that PAM hangs"
sed -i '$d' "$machine/etc/pam.d/common-session"

# The directory is slow, and then it hangs: nobody writes to these pipes.
printf '#!/bin/sh\nsleep 4\nexec /usr/bin/getent "$@"\n' >"$machine/usr/local/bin/getent"
chmod 755 "$machine/usr/local/bin/getent"
same "a slow directory is waited for" "$(sees dora id -un)" dora
rm "$machine/usr/local/bin/getent"
mv "$directory" "$directory.kept"
mkdir "$directory"
mkfifo "$directory"/{passwd,group,shadow}
refused "a directory that hangs is named" 6 'directory did not answer' sees dora id
root_gets_in "... and root gets in"
same "... as does its job" "$(tech run box --user root -- id -u)" 0
same "... and that of a local user" "$(tech run box --user lena -- echo ran)" ran
rm -r "$directory"
mv "$directory.kept" "$directory"

# Started by hand, the node is itself inside a login.
box warren uninstall --yes >/dev/null 2>&1
by_sshd root@127.0.0.1 'setsid warren up >/dev/null 2>&1 &'
until_true ready
until_true pong
like_sshd "a terminal of a node that was started by hand" lena
