import { HOW_TO_REPLACE } from './plan.ts';

/** Where a machine keeps its folder, with the data and the backups. */
export const HOME = '/var/lib/zkserver';
export const USER = 'zkserver';

/**
 * The script that installs a machine's folder: at first, after a renewal, and on a new disk.
 * @param member tells this folder from those of other members and ensembles
 */
export const installScript = (member: string): string => `#!/bin/sh
# Installs this folder as ${HOME}, and starts the server unless it runs. It never changes data.
# Give --new only when the whole ensemble is new: it allows one start without data.
set -eu
cd "$(dirname "$0")"
umask 022
# As systemd sets it.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
member='${member}'
home=${HOME}
user=${USER}

fail() { echo "$*" >&2; exit 1; }
runs() { systemctl is-active --quiet zkserver.service; }
as_user() { (cd / && runuser -u $user -- "$@"); }

case $* in '' | --new) ;; *) fail 'usage: sudo sh install.sh [--new]' ;; esac
[ "$(id -u)" = 0 ] || fail 'Run this with sudo: it adds a user and the units of systemd.'
command -v systemctl > /dev/null || fail 'This machine has no systemd. Run "zkserver start-foreground zoo.cfg" in another way.'
own='Take the folder that was installed here, or ${HOW_TO_REPLACE}.'
if [ -e $home/member ] && [ "$(cat $home/member)" != "$member" ]; then
  fail "This folder is for $member, and $home/member says $(cat $home/member). $own"
fi
if [ -e $home/data/myid ] && ! cmp -s data/myid $home/data/myid; then
  fail "This folder is for $member, and $home/data/myid has another number. $own"
fi
id $user > /dev/null 2>&1 || useradd --system --user-group --home-dir $home --shell /bin/false $user
as_user zkserver backup --help > /dev/null ||
  fail "The user $user can't run a current zkserver. Install Node and this package for all users, not below a home folder."

# A server whose disk was wiped under it would go on confirming writes.
if [ ! -e $home/data/myid ] && runs; then systemctl stop zkserver.service; fi
install -d -m 755 $home
install -d -m 700 $home/.installed
install -d -m 700 -o $user -g $user $home/data $home/backups
echo "$member" > $home/member
[ -e $home/data/myid ] || as_user tee $home/data/myid < data/myid > /dev/null

# put FILE FOLDER OWNER MODE replaces a file in one step, unless it was edited on this machine.
put() {
  if [ -e "$2/$1" ] && ! cmp -s "$1" "$2/$1"; then
    if ! cmp -s "$2/$1" "$home/.installed/$1"; then
      echo "$2/$1 was edited, and stays. To replace it, move it away and run this again." >&2
      return
    fi
    case $1 in zoo.cfg | java.env | zkserver.service) echo "$1 has changed. On one member at a time: sudo systemctl restart zkserver" ;; esac
  fi
  install -o "$3" -m "$4" "$1" "$2/$1.unfinished"
  sync "$2/$1.unfinished"
  mv "$2/$1.unfinished" "$2/$1"
  cp "$1" "$home/.installed/$1"
}
for file in zoo.cfg trusted-members.pem trusted-clients.pem; do put $file $home root 644; done
for file in server.pem backup.login; do put $file $home $user 600; done
[ ! -e java.env ] || put java.env $home $user 600
for file in zkserver.service zkserver-backup.service zkserver-backup.timer; do put $file /etc/systemd/system root 644; done
systemctl daemon-reload

if [ $# -gt 0 ] && [ -e $home/data/version-2/currentEpoch ]; then
  echo 'This member has run before, so --new has no effect.'
elif [ $# -gt 0 ]; then
  # Only a start uses the file up.
  systemctl stop zkserver.service
  as_user touch $home/data/initialize
fi
systemctl enable --now zkserver.service zkserver-backup.timer

# systemd doesn't wait for the server. A quorum may come only with the next machines.
log='To read its log: sudo journalctl -u zkserver'
for _ in $(seq 60); do
  answer=$(as_user zkserver status $home/zoo.cfg 2>&1) || true
  sleep 1
  runs || fail "The server has failed. $log"
  case $answer in *'Mode: '* | *'The server answers'*) echo "Installed $member. $log"; exit ;; esac
done
fail "$answer
The server runs, but does not answer yet. $log"
`;
