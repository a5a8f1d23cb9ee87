# Jobs under the confined service. Read by test/systemd.sh.
# shellcheck shell=bash disable=SC2016

install -m 755 bin/warren "$work/root/usr/local/bin/warren"
founded
box warren join "$(tech invite --no-approval 2>/dev/null)" --name box --yes >/dev/null 2>&1
box warren install --now >/dev/null 2>&1
until_true ready
until_true pong
job() { tech run box --user "$1" -- sh -c "$2"; }
until_true job root true

same "a job writes where the service cannot" "$(job root 'echo yes >/etc/from-a-job; cat /etc/from-a-job')" yes
same "a job has its user's login" "$(job lena 'echo $USER $HOME $PWD >/dev/stdout')" "lena /home/lena /home/lena"
own_scope='$(grep -o "warren-job-[a-z0-9]*.scope" /proc/self/cgroup | head -n 1)'
same "a job starts in a scope with a limit of tasks" "$(job root "systemctl show -p TasksMax $own_scope")" TasksMax=4096

same "a job outlives the service's restart" "$(job root 'echo before; systemctl restart warren; echo after' | xargs)" "before after"
same "and its stop" "$(job root 'systemctl stop warren; seq 50000; systemctl start warren' | wc -l)" 50000

# Nothing but the control group gives this process away.
refused "a timeout" 255 "timed out" tech run box --user lena --timeout 2s -- sh -c '(setsid env -i sleep 4711 &); sleep 600'
same "ends what has left the session and the environment" "$(box pgrep -f 'sleep 4711' || true)" ""
no_scopes() { [ -z "$(box systemctl list-units --plain --no-legend 'warren-job-*')" ]; }
until_true no_scopes
echo "ok  no scope is left"
