"""A lab of emulated Debian machines with their own kernels. See docs/tasks/labs.md."""
