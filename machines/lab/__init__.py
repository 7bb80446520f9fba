"""A lab of emulated Debian machines with their own kernels. See docs/machines.md."""
