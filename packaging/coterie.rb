# Template of a Homebrew formula. Replace the words between @ signs: the version, the address of the folder with the archives, and
# their checksums from SHA256SUMS, which `npm run package -- linux-x64 linux-arm64 darwin-arm64` writes.
class Coterie < Formula
  desc "Peer-to-peer daemon for small groups of machines"
  license any_of: ["Apache-2.0", "MIT"]
  version "@VERSION@"

  on_macos do
    url "@ADDRESS@/coterie-@VERSION@-darwin-arm64.tar.gz"
    sha256 "@DARWIN_ARM64@"
    depends_on arch: :arm64
  end
  on_linux do
    on_intel do
      url "@ADDRESS@/coterie-@VERSION@-linux-x64.tar.gz"
      sha256 "@LINUX_X64@"
    end
    on_arm do
      url "@ADDRESS@/coterie-@VERSION@-linux-arm64.tar.gz"
      sha256 "@LINUX_ARM64@"
    end
  end

  def install
    libexec.install Dir["*"]
    bin.install_symlink libexec/"bin/coterie"
  end

  service do
    run [opt_bin/"coterie", "up"]
    # Both mean "restart after a failure": Homebrew uses the first for launchd, the second for systemd.
    keep_alive successful_exit: false, crashed: true
    process_type :interactive
  end

  test do
    assert_match version.to_s, shell_output("#{bin}/coterie version")
  end
end
