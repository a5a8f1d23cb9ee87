# Further Debians for a scenario. The scenario's first container is their switch. Read by test/systemd.sh.
# shellcheck shell=bash

# The systemd-nspawn and the first process of each, by name.
declare -A container_of=() first_of=()

# cgroups_of NAME prints a control group for that machine in each hierarchy that systemd uses.
# Two systemds in one group would stop each other's services.
cgroups_of() {
	awk -v group="warren-lab-$$-$1" '$3 == "cgroup2" || $4 ~ /name=systemd/ { print $2 "/" group }' /proc/mounts
}

# add_machine NAME NUMBER boots a Debian with the address 192.0.2.NUMBER.
add_machine() {
	local name=$1 folder=$work/$1
	if [ ${#container_of[@]} = 0 ]; then
		box ip link add switch up type bridge
		box ip link set lan1 master switch
	fi

	mkdir -p "$folder"/{upper,scratch,root}
	mount -t overlay -o "lowerdir=$debian,upperdir=$folder/upper,workdir=$folder/scratch" warren-lab "$folder/root"
	echo "$name" >"$folder/root/etc/hostname"
	echo "127.0.0.1 localhost $name" >"$folder/root/etc/hosts"
	tr -d - </proc/sys/kernel/random/uuid >"$folder/root/etc/machine-id"
	(
		for group in $(cgroups_of "$name"); do
			mkdir "$group"
			echo 0 >"$group/cgroup.procs"
		done
		exec systemd-nspawn -q -M "$name" -D "$folder/root" --boot --register=no --keep-unit --private-network --console=pipe
	) </dev/null >"$folder/boot.log" 2>&1 &
	container_of[$name]=$!
	until_true machine_booted "$name"

	ip link add lan0 netns "${first_of[$name]}" type veth peer name "port$2" netns "$first"
	box ip link set "port$2" up master switch
	on "$name" ip addr add "192.0.2.$2/24" dev lan0
	on "$name" ip link set lan0 up
	on "$name" useradd --create-home --shell /bin/bash lena
}

machine_booted() {
	local container=${container_of[$1]} first
	booted && first_of[$1]=$first
}

# on NAME COMMAND ... runs a command on that machine, as its root and in root's home.
on() {
	local first=${first_of[$1]}
	box env -C /root "${@:2}"
}

show_journals_of_machines() {
	local name
	for name in "${!first_of[@]}"; do
		on "$name" journalctl -u warren -n 15 --no-pager >&2 || true
	done
}

remove_machines() {
	local name
	kill "${container_of[@]}" 2>/dev/null || true
	for name in "${!container_of[@]}"; do
		wait "${container_of[$name]}" 2>/dev/null || true
		umount "$work/$name/root" || true
		cgroups_of "$name" | xargs -I GROUP find GROUP -depth -type d -delete || true
	done
	container_of=()
	first_of=()
}
