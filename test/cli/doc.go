// Package cli tests the command line, with the scripts in testdata.
//
// The scripts run the warren binary on loopback:
//
//	on NAME                 the commands that follow speak for state folder $WORK/NAME
//	ok CMD ...              must end with 0
//	fails CODE REGEXP CMD   must end with CODE and one sentence that matches
//	exits CODE CMD ...      must end with CODE, as a remote command did
//	until REGEXP CMD ...    is repeated until it ends with 0 and prints a match
//	retries CODE REGEXP CMD   likewise, until it ends with CODE
//	needs root|PROGRAM ...  skips the rest where one is missing; see needtest
//	input FILE              standard input of the next command
//	as USER                 the uid of what follows; needs root
//	up [FLAG ...]           runs the node and waits for ready
//	starting [FLAG ...]     runs the node and does not wait
//	says REGEXP             waits until the node has said so on stderr
//	halt, crash             end the node with SIGTERM, SIGKILL
//	ended CODE REGEXP       the node ends by itself, or has
//	found NAME [FLAG ...]   a mesh with one controller, which is up
//	enrol NAME [FLAG ...]   invites with the flags, joins, approves, up
//	build full|small|other  the build of what follows; see chooseBuild
//	lanhost                 starts a host to adopt; see lanHost
//	broker COUNT            starts mosquitto with simulated sensors; see startBroker
//	sensor NAME HOW ...     changes or looks at simulated sensors; see changeSensor
//	proxmox [WANT]          starts the stand-in for Proxmox VE; see proxmoxStandIn
//	bucket                  starts an S3 server; see startBucket
//	feed HOW ...            writes or serves made-up advisories; see writeFeed
//	oldernode               starts a fake of a node from before an upgrade
//	json PATH OP ...        looks at what was printed; see look
//	take NAME PATTERN       puts the first match in what was printed, or said, in $NAME
//	bend NAME HOW LINK      puts a changed link in $NAME
//	occupy tcp|udp          takes the port of the next up
//	corrupt HOW FILE ...    damages a state file and starts the node; see corrupt
//	pipe IN OUT CMD ...     runs a command between two files, which same compares
//	secretless FILE         has no private key of this folder, nor the link
//	types FILE CODE CMD     runs a command on a terminal at which somebody types FILE
//	answers FILE CODE CMD   likewise, for a command that asks
//	cuts STEPS CODE CMD     ends a command at a terminal in the midst; see cuts
//	window NAME HOW ...     works with a terminal window; see window
//
// $ME names the user who runs the tests, $USER a user who may log in and is not
// root, $USERID the number; $CONSOLE is a free port; $MUCH is what a long output has, in
// bytes.
package cli
