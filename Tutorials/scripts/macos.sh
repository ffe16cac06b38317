# Tutorials/scripts/macos.sh: makes a shell on a Mac use Homebrew's tools and libraries. On Linux, it leaves the environment alone.
#
#     source Tutorials/scripts/macos.sh
#
# macOS ships bash 3.2, BSD tools and LibreSSL, while our scripts and the book are written for a current bash, GNU tools and OpenSSL.
# install.sh gets those from Homebrew, and this file puts them first on PATH. It has to work in zsh and bash 3.2.

is_macos() { [ "$(uname -s)" = Darwin ]; }

# leave_old_bash SCRIPT [ARGUMENT...]: if this is macOS's own bash, runs the script again in Homebrew's, installing that if necessary.
# Call it from the top of the checkout, before any syntax that bash 3.2 can't parse.
leave_old_bash() {
    is_macos && [ "${BASH_VERSION%%.*}" -lt 4 ] || return 0
    [ -x "${homebrew-}/bash/bin/bash" ] || bash Tutorials/scripts/install.sh || exit
    exec "$homebrew/bash/bin/bash" "$@"
}

if is_macos && command -v brew >/dev/null; then
    homebrew=$(brew --prefix)/opt # has a directory for each installed package
    if [[ $PATH != *"$homebrew/bash/bin:$homebrew/openssl@3/bin:"* ]]; then
        PATH=$homebrew/coreutils/libexec/gnubin:$homebrew/gnu-sed/libexec/gnubin:$homebrew/grep/libexec/gnubin:$PATH
        PATH=$homebrew/bash/bin:$homebrew/openssl@3/bin:$PATH
        # Homebrew keeps libxcrypt off pkg-config's search path, and its default OpenSSL may be another version.
        export PKG_CONFIG_PATH=$homebrew/libxcrypt/lib/pkgconfig:$homebrew/openssl@3/lib/pkgconfig${PKG_CONFIG_PATH:+:$PKG_CONFIG_PATH}
    fi
fi
