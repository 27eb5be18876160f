#!/bin/bash
# Builds the guest's kernel and disk, its certificates, and a stand-in for the base image of the Dockerfile.
# It skips each step that an earlier run has completed.
. "$(dirname "$0")/settings.sh"

make_kernel() {
  rm -rf kernel && mkdir kernel && cd kernel
  apt-get download user-mode-linux && dpkg -x ./*.deb .
}

make_debian() {
  rm -rf debian && unshare --mount debootstrap --variant=minbase bookworm debian
  rm -rf debian/{var/cache/apt/archives/*.deb,var/lib/apt/lists/*_*,usr/share/{doc,man,locale}}
}

# This image stands for node:26-bookworm-slim.
make_base_image() {
  local image root
  image=$(buildah from scratch) && root=$(buildah mount "$image")
  cp -a debian/. "$root"
  install "$(npx --yes --package=node@26 -- node --print process.execPath)" "$root/usr/local/bin/node"
  cp -r "$(dirname "$(readlink -f "$(command -v npm)")")/.." "$root/usr/local/lib/npm"
  ln -s ../lib/npm/bin/npm-cli.js "$root/usr/local/bin/npm"
  chroot "$root" useradd --uid 1000 --user-group --create-home node
  buildah config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$image"
  buildah commit --rm "$image" $base_image
}

make_pause_image() {
  local image
  gcc -std=gnu23 -Os -static -o pause "$here/files/pause.c"
  image=$(buildah from scratch) && buildah copy "$image" pause /pause
  buildah config --user 65535:65535 --entrypoint '["/pause"]' "$image"
  rm -f pause.tar && buildah commit --rm "$image" docker-archive:pause.tar:local.invalid/pause:1
}

make_credentials() {
  rm -rf credentials && mkdir -m 700 credentials && cd credentials
  local key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650) token
  token=$(openssl rand -hex 16)
  openssl req -x509 "${key[@]}" -subj /CN=kubernetes -keyout ca.key -out ca.crt
  openssl req -x509 "${key[@]}" -subj /CN=kube-apiserver -CA ca.crt -CAkey ca.key -keyout server.key -out server.crt \
    -addext basicConstraints=CA:FALSE \
    -addext "subjectAltName=IP:$host,IP:10.96.0.1,DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local"
  openssl genrsa -out accounts.key 2048
  echo "$token,admin,admin,system:masters" >tokens.csv
  configure() { "$TEST_TOOLS/kubectl" config --kubeconfig kubeconfig "$@"; }
  configure set-cluster guest --server "https://$host:6443" --certificate-authority ca.crt --embed-certs
  configure set-credentials admin --token "$token"
  configure set-context guest --cluster guest --user admin
  configure use-context guest
}

make_disk() {
  local modules=kernel/usr/lib/uml/modules
  rm -rf root debs disk.img && cp -a debian root && mkdir -p debs/partial
  apt-get install -y --download-only --no-install-recommends -o Debug::NoLocking=1 -o Dir::Cache::archives="$work/debs" \
    -o Dir::State::status="$work/root/var/lib/dpkg/status" \
    containerd runc containernetworking-plugins iptables iproute2 kmod socat procps
  for deb in debs/*.deb; do dpkg --fsys-tarfile "$deb" | tar -x --keep-directory-symlink -C root; done
  # This kernel has no nftables for IP.
  for name in ip{,6}tables{,-save,-restore}; do ln -sf xtables-legacy-multi "root/usr/sbin/$name"; done

  mkdir -p root/{lib/modules,etc/{cni/net.d,containerd,kubernetes}} root/volumes/{1..80}/lost+found
  cp -a $modules/* root/lib/modules && chroot root depmod "$(ls $modules)"
  cp -L "$TEST_TOOLS"/{kubelet,kube-proxy} root/usr/local/bin
  cp "$here/files/init.sh" pause.tar root
  cp "$here/files/containerd.toml" root/etc/containerd/config.toml
  cp "$here/files/pods.conflist" root/etc/cni/net.d
  cp "$here/files/kubelet.yaml" credentials/kubeconfig root/etc/kubernetes
  echo "nameserver $host" >root/etc/resolv.conf
  printf '127.0.0.1 localhost\n%s node-a\n' $node >root/etc/hosts
  openssl rand -hex 16 >root/etc/machine-id
  mke2fs -q -t ext4 -d root disk.img 20G
  rm -rf root debs
}

mkdir -p "$work"/{done,log} && cd "$work"
for step in kernel debian base_image pause_image credentials disk; do
  [ ! -e "done/$step" ] || continue
  say "building the guest: $step (log in $work/log/$step.log)"
  ("make_$step") >"log/$step.log" 2>&1
  touch "done/$step"
done
