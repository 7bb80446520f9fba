# The program of the VM of `hafen selftest`. A BIOS boots it from the first two sectors of the VM's disk.
#
# It counts its boots on that disk, answers requests on an RTL8139 card, and powers off on the ACPI power button. Otherwise it halts.
# The assembled bytes are committed, so that building Hafen needs no assembler for x86. After a change, renew them:
#
#     HAFEN_UPDATE=1 ./dev test the_program_matches_its_source
#
# The payload of its frames, which crates/host/host-service/src/selftest/ping.rs also knows. Numbers are little-endian.
#
#      0  "hafen", 0, 0
#      7  kind: 1 request, 2 answer, 3 announcement
#      8  nonce, copied from the request
#     16  boots, or 0 if the disk has failed
#     20  ticks of 55 ms since the boot
#
# After a second without requests, it broadcasts an announcement, from which the switches learn where the VM is now.

        .set ETHER_TYPE, 0xb688         # 0x88b6 in network byte order
        .set MAGIC, 0x65666168          # "hafe"
        .set REQUEST, 0x0100006e        # "n", 0, 0, kind
        .set ANSWER, 2
        .set ANNOUNCEMENT, 3
        .set FRAME_BYTES, 60
        .set TICKS_PER_SECOND, 18
        .set COUNTER_SECTOR, 8

        # Memory
        .set STACK, 0x7c00
        .set COUNTER, 0x8000            # the sector as it is written
        .set BOOTS, 0x8200              # the sector as it is read back
        .set IDT, 0x9000
        .set VECTORS, 0x78              # the BIOS has put IRQ 0 to 7 at 0x08, and IRQ 8 to 15 at 0x70
        .set RING, 0x10000
        .set RING_BYTES, 0x8000         # the last frame continues beyond that
        .set VARIABLES, 0xa000          # zeroed, like the frame among them
        .set TICKS, VARIABLES
        .set SENT_AT, VARIABLES + 4
        .set RING_AT, VARIABLES + 8
        .set SLOT, VARIABLES + 12       # the offset of the next of the four transmit descriptors
        .set PM_EVENT, VARIABLES + 16   # the ports of ACPI
        .set PM_CONTROL, VARIABLES + 20
        .set FRAME, VARIABLES + 32

        # The card's registers. %ebp has its first port, or 0 without a card.
        .set TX_STATUS, 0x10
        .set TX_ADDRESS, 0x20
        .set RX_ADDRESS, 0x30
        .set COMMAND, 0x37
        .set RX_READ, 0x38
        .set IRQ_MASK, 0x3c
        .set IRQ_STATUS, 0x3e
        .set RX_CONFIG, 0x44

        .text
        .code16
        .globl _start
_start: cli
        xor %ax, %ax
        mov %ax, %ds
        mov %ax, %es
        mov %ax, %ss
        mov $STACK, %sp
        sti
        cld
        mov $0x42, %ah                  # read; %dl is the boot drive
        mov $second_sector, %bx
        mov $1, %cx
        call disk
        jnc count_boot
        int $0x18                       # the BIOS tries the next device

count_boot:
        mov $0x42, %ah
        mov $COUNTER, %bx
        mov $COUNTER_SECTOR, %cx
        call disk
        jc 1f
        incl COUNTER
        mov $0x43, %ah                  # write
        call disk
        jc 1f
        mov $0x42, %ah
        mov $BOOTS, %bx
        call disk
        jc 1f
        mov COUNTER, %eax
        cmp BOOTS, %eax
        je 2f
1:      movl $0, BOOTS
2:      cli
        lgdt gdt_pointer
        mov %cr0, %eax
        or $1, %al
        mov %eax, %cr0
        ljmp $8, $protected

# Runs the BIOS function %ah for sector %cx and the buffer %bx. Sets the carry flag on an error.
disk:   pusha
        pushl $0
        pushw $0
        push %cx
        pushw $0
        push %bx
        pushw $1
        pushw $16
        mov %sp, %si
        mov $0, %al
        int $0x13
        popa                            # drops the 16 bytes of the request, and keeps the flags
        popa
        ret

        .code32
protected:
        mov $16, %eax
        mov %eax, %ds
        mov %eax, %es
        mov %eax, %ss
        mov $STACK, %esp
        mov $VARIABLES, %edi
        mov $32, %ecx
        xor %eax, %eax
        rep stosl
        mov $IDT, %edi
        mov $VECTORS, %cl
1:      mov $(8 << 16) + wake, %eax
        stosl
        mov $0x8e00, %eax               # an interrupt gate
        stosl
        loop 1b
        movw $tick, IDT + 8 * 8
        lidt idt_pointer
        call find_acpi
        mov $0xfffa, %edi               # masks all but the timer and the second controller
        call find_card
        mov %edi, %eax
        out %al, $0x21
        mov %ah, %al
        out %al, $0xa1
        movl $-TICKS_PER_SECOND, SENT_AT
        jmp wake

# Finds the ports of ACPI through RSDP, RSDT and FADT, and enables the power button.
find_acpi:
        mov $0xe0000 - 16, %esi
1:      add $16, %esi
        cmp $0x100000, %esi
        je 3f
        cmpl $0x20445352, (%esi)        # "RSD "
        jne 1b
        cmpl $0x20525450, 4(%esi)       # "PTR "
        jne 1b
        mov 16(%esi), %esi
        mov 4(%esi), %ecx
2:      sub $4, %ecx
        cmp $36, %ecx                   # the end of the table's header
        jl 3f
        mov (%esi, %ecx), %ebx
        cmpl $0x50434146, (%ebx)        # "FACP"
        jne 2b
        mov 64(%ebx), %eax
        mov %eax, PM_CONTROL
        mov 56(%ebx), %edx
        mov %edx, PM_EVENT
        add $2, %edx
        mov $0x100, %ax
        out %ax, %dx
3:      ret

gdt:    .quad 0, 0x00cf9b000000ffff, 0x00cf93000000ffff
gdt_pointer:
        .word 23
        .long gdt
idt_pointer:
        .word VECTORS * 8 - 1
        .long IDT

        .org 446                        # an empty partition table
        .org 510
        .word 0xaa55
second_sector:

# No interrupt returns. Each runs this loop once, with interrupts off.
tick:   incl TICKS
wake:   mov $STACK, %esp
        mov PM_EVENT, %edx
        test %edx, %edx
        jz 1f
        in %dx, %ax
        test $0x100, %ax
        jz 1f
        mov PM_CONTROL, %edx
        mov $0x2000, %ax                # sleep type 0, which is "off" in QEMU and Xen
        out %ax, %dx
1:      test %ebp, %ebp
        jz 2f
        call receive
        call announce
2:      mov $0x20, %al                  # end of interrupt
        out %al, $0xa0
        out %al, $0x20
        sti
3:      hlt
        jmp 3b

# Selects register %cl of the PCI device %ebx, and reads it. %dx is then the port for writing it.
pci:    mov %ebx, %eax
        mov %cl, %al
        mov $0xcf8, %dx
        out %eax, %dx
        mov $0xfc, %dl
        in %dx, %eax
        ret

# Starts the first card on any bus, and clears its bit in the interrupt mask %edi.
find_card:
        xor %ebp, %ebp
        mov $0x80000000, %ebx
1:      mov $0, %cl
        call pci
        cmp $0x813910ec, %eax
        je 2f
        add $1 << 11, %ebx
        cmp $0x81000000, %ebx
        jne 1b
        ret
2:      mov $0x04, %cl
        call pci
        mov $0x0007, %ax                # ports, memory, DMA and interrupts
        out %ax, %dx
        mov $0x3c, %cl
        call pci
        and $15, %eax
        btr %eax, %edi
        mov $0x10, %cl
        call pci
        and $0xfffc, %eax
        mov %eax, %ebp
        lea COMMAND(%ebp), %edx
        mov $0x10, %al                  # reset, which an emulated card does at once
        out %al, %dx
        mov %ebp, %edx                  # the MAC address
        in %dx, %eax
        mov %eax, FRAME + 6
        add $4, %edx
        in %dx, %ax
        mov %ax, FRAME + 10
        movw $ETHER_TYPE, FRAME + 12
        movl $MAGIC, FRAME + 14
        movl $REQUEST, FRAME + 18
        mov BOOTS, %eax
        mov %eax, FRAME + 30
        lea RX_ADDRESS(%ebp), %edx
        mov $RING, %eax
        out %eax, %dx
        lea RX_CONFIG(%ebp), %edx
        mov $0x1082, %eax               # a ring of 32 KiB, no frame split at its end, only frames to this address
        out %eax, %dx
        lea IRQ_MASK(%ebp), %edx
        mov $1, %ax                     # a frame has arrived
        out %ax, %dx
        lea COMMAND(%ebp), %edx
        mov $0x0c, %al                  # receive and transmit
        out %al, %dx
        ret

# Empties the ring. Each frame there follows two bytes of status and two of length.
receive:
        lea IRQ_STATUS(%ebp), %edx
        mov $0xffff, %ax
        out %ax, %dx
1:      lea COMMAND(%ebp), %edx
        in %dx, %al
        test $1, %al                    # empty
        jnz 3f
        mov RING_AT, %ebx
        add $RING + 4, %ebx
        cmpw $ETHER_TYPE, 12(%ebx)
        jne 2f
        cmpl $MAGIC, 14(%ebx)
        jne 2f
        cmpl $REQUEST, 18(%ebx)
        jne 2f
        testb $1, 6(%ebx)               # an answer never goes to a group
        jnz 2f
        lea 6(%ebx), %esi
        mov $FRAME, %edi
        movsl
        movsw
        lea 22(%ebx), %esi
        mov $FRAME + 22, %edi
        movsl
        movsl
        mov $ANSWER, %al
        call send
2:      movzwl -2(%ebx), %eax
        add RING_AT, %eax
        add $4 + 3, %eax
        and $RING_BYTES - 4, %eax
        mov %eax, RING_AT
        sub $16, %eax                   # the card adds that again
        lea RX_READ(%ebp), %edx
        out %ax, %dx
        jmp 1b
3:      ret

announce:
        mov TICKS, %eax
        sub SENT_AT, %eax
        cmp $TICKS_PER_SECOND, %eax
        jb 1f
        movl $-1, FRAME
        movw $-1, FRAME + 4
        mov $ANNOUNCEMENT, %al

# Sends the frame with the kind %al. An emulated card has copied it when the instruction ends.
send:   mov %al, FRAME + 21
        mov TICKS, %eax
        mov %eax, FRAME + 34
        mov %eax, SENT_AT
        mov SLOT, %ecx
        lea TX_ADDRESS(%ebp, %ecx), %edx
        mov $FRAME, %eax
        out %eax, %dx
        lea TX_STATUS(%ebp, %ecx), %edx
        mov $FRAME_BYTES, %eax
        out %eax, %dx
        add $4, %ecx
        and $12, %ecx
        mov %ecx, SLOT
1:      ret

        .org 1024
