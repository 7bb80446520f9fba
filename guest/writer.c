// A guest that writes numbered blocks to all of its virtio disks, and reports each one that they have acknowledged.
//
// It is a Multiboot kernel for QEMU's -kernel, with a BIOS. Linux would take several seconds of emulation for each of the many boots in a test.
// It obeys the power button, and answers as QEMU's guest agent on port 1 of a virtio-serial controller.
//
// Disk:          a ring of SLOTS blocks. Block N is in slot N % SLOTS, and holds N in each of its 32-bit words.
// Serial lines:  WORD BOOT N .     The dot shows that a power cut has not shortened the line.
//                START   N is the last block that all disks have at this boot
//                ACK     all disks have written and flushed block N
//                FAILED  a disk has returned an error, or there is none
//                FREEZE, THAW     the guest agent was called. No block is written in between.
typedef unsigned char u8;
typedef unsigned short u16;
typedef unsigned int u32;
typedef unsigned long long u64;

enum { BLOCK = 4096, WORDS = BLOCK / 4, SLOTS = 4096, SLOTS_PER_READ = 512, DISKS_MAXIMUM = 4, TICKS_PER_SECOND = 100, TICKS_PER_BLOCK = 5 };
enum { SERIAL = 0x3f8, PM_STATUS = 0x600, PM_ENABLE = 0x602, PM_CONTROL = 0x604, POWER_BUTTON = 0x100, POWER_OFF = 0x2000 };
// The names and numbers from here on are those of the virtio specification.
enum { QUEUE_SIZE = 4, DESC_NEXT = 1, DESC_WRITE = 2, CAP_COMMON = 1, CAP_NOTIFY = 2 };
enum { BLK_IN = 0, BLK_OUT = 1, BLK_FLUSH = 4, BLK_F_FLUSH = 1 << 9, CONSOLE_F_MULTIPORT = 1 << 1, CONSOLE_PORT_OPEN = 6 };
enum { STATUS_DRIVER = 3, STATUS_FEATURES_OK = 11, STATUS_DRIVER_OK = 15 };

struct common_config {
    u32 device_feature_select, device_feature, driver_feature_select, driver_feature;
    u16 msix_vector, num_queues;
    u8 status, generation;
    u16 queue_select, queue_size, queue_msix_vector, queue_enable, queue_notify_off;
    u32 queue_desc[2], queue_driver[2], queue_device[2];
};
struct device { volatile struct common_config *config; u32 notify_base, notify_multiplier; };
typedef volatile struct {
    _Alignas(16) struct { u64 address; u32 length; u16 flags, next; } desc[QUEUE_SIZE];
    struct { u16 flags, index, ring[QUEUE_SIZE]; } avail;
    struct { u16 flags, index; struct { u32 id, length; } ring[QUEUE_SIZE]; } used;
    u32 notify, number;
} queue;

static queue disks[DISKS_MAXIMUM], agent_control, agent_in, agent_out;
static u32 buffer[SLOTS_PER_READ * WORDS], disk_count, boot, last, is_frozen;
static char input[1024];
volatile u32 ticks;

// The Multiboot header, flat segments, a stack, and the timer's interrupt handler.
__asm__(".text; .align 4; .long 0x1badb002, 0, -0x1badb002\n"
        ".globl _start; _start: lgdt gdt; ljmp $8, $1f; 1: mov $0x90000, %esp; call run\n"
        "on_tick: push %eax; incl ticks; mov $0x20, %al; out %al, $0x20; pop %eax; iret\n"
        ".align 8; gdt: .word 15; .long gdt; .word 0; .quad 0x00cf9b000000ffff");
extern char on_tick[];

#define OUT(type, port, value) __asm__ volatile("out %0, %1" : : "a"((type)(value)), "d"((u16)(port)))
#define IN(type, port) ({ type value; __asm__ volatile("in %1, %0" : "=a"(value) : "d"((u16)(port))); value; })

static void await_tick(void) { __asm__ volatile("sti; hlt; cli" : : : "memory"); }

static void start_timer(void) {
    static u64 gates[16];
    struct __attribute__((packed)) { u16 limit; void *base; } table = {sizeof gates - 1, gates};
    for (int i = 0; i < 16; i++) gates[i] = (u64)(((u32)on_tick & 0xffff0000) | 0x8e00) << 32 | 8 << 16 | ((u32)on_tick & 0xffff);
    __asm__ volatile("lidt %0" : : "m"(table) : "memory");
    OUT(u8, 0x21, 0xfe);
    OUT(u8, 0x43, 0x34);
    OUT(u8, 0x40, 1193182 / TICKS_PER_SECOND);
    OUT(u8, 0x40, 1193182 / TICKS_PER_SECOND >> 8);
}

static void print(const char *text) {
    for (; *text; text++) OUT(u8, SERIAL, *text);
}

static void print_number(u32 number) {
    if (number > 9) print_number(number / 10);
    OUT(u8, SERIAL, '0' + number % 10);
}

static void report(const char *word) {
    print(word), print(" "), print_number(boot), print(" "), print_number(last), print(" .\n");
}

static u32 read_pci(u32 function, u32 offset) {
    OUT(u32, 0xcf8, 1u << 31 | function << 8 | offset);
    return IN(u32, 0xcfc);
}

// Resets a device and agrees on its features. The BIOS has put its registers below 4 GiB.
static struct device open_device(u32 function, u32 features) {
    struct device device = {0};
    u32 command = read_pci(function, 4);
    // Memory access and bus mastering, without interrupts.
    OUT(u16, 0xcfc, command | 0x406);
    for (u32 at = read_pci(function, 0x34) & 0xfc; at; at = read_pci(function, at) >> 8 & 0xfc) {
        u32 header = read_pci(function, at), type = (header & 0xff) == 9 ? header >> 24 : 0;
        if (type != CAP_COMMON && type != CAP_NOTIFY) continue;
        u32 address = (read_pci(function, 0x10 + 4 * (read_pci(function, at + 4) & 0xff)) & ~15) + read_pci(function, at + 8);
        if (type == CAP_COMMON) device.config = (void *)address;
        else device.notify_base = address, device.notify_multiplier = read_pci(function, at + 16);
    }
    device.config->status = 0;
    device.config->status = STATUS_DRIVER;
    for (int half = 0; half < 2; half++) {
        device.config->driver_feature_select = half;
        // Bit 32 is VIRTIO_F_VERSION_1.
        device.config->driver_feature = half ? 1 : features;
    }
    device.config->status = STATUS_FEATURES_OK;
    return device;
}

static void open_queue(struct device device, queue *q, u32 number) {
    volatile struct common_config *config = device.config;
    config->queue_select = q->number = number;
    config->queue_size = QUEUE_SIZE;
    config->queue_desc[0] = (u32)q->desc, config->queue_driver[0] = (u32)&q->avail, config->queue_device[0] = (u32)&q->used;
    config->queue_enable = 1;
    q->notify = device.notify_base + config->queue_notify_off * device.notify_multiplier;
}

static void describe(queue *q, int index, const volatile void *data, u32 length, u16 flags) {
    q->desc[index].address = (u32)data, q->desc[index].length = length, q->desc[index].flags = flags, q->desc[index].next = index + 1;
}

// A queue has one request at a time, which begins at descriptor 0.
static void submit(queue *q) {
    __asm__ volatile("" : : : "memory");
    q->avail.index++;
    *(volatile u16 *)q->notify = q->number;
}

static void complete(queue *q) {
    submit(q);
    while (q->used.index != q->avail.index) await_tick();
    __asm__ volatile("" : : : "memory");
}

static void send(queue *q, const void *data, u32 length) {
    describe(q, 0, data, length, 0);
    complete(q);
}

// Returns whether the request has succeeded.
static int transfer(queue *disk, u32 type, u32 slot, u32 length) {
    volatile struct { u32 type, reserved; u64 sector; } header = {type, 0, slot * (BLOCK / 512)};
    volatile u8 status = 0xff;
    describe(disk, 0, &header, sizeof header, DESC_NEXT);
    describe(disk, 1, buffer, length, DESC_NEXT | (type == BLK_IN ? DESC_WRITE : 0));
    describe(disk, length ? 2 : 1, &status, 1, DESC_WRITE);
    complete(disk);
    return status == 0;
}

static void add_disk(struct device device) {
    queue *disk = &disks[disk_count++];
    u32 found = 0;
    open_queue(device, disk, 0);
    device.config->status = STATUS_DRIVER_OK;
    for (u32 slot = 0; slot < SLOTS; slot += SLOTS_PER_READ) {
        if (!transfer(disk, BLK_IN, slot, sizeof buffer)) report("FAILED");
        for (int i = 0; i < SLOTS_PER_READ; i++)
            if (buffer[i * WORDS] > found) found = buffer[i * WORDS];
    }
    if (disk_count == 1 || found < last) last = found;
}

static void add_agent(struct device device) {
    static const struct { u32 port; u16 event, value; } open = {1, CONSOLE_PORT_OPEN, 1};
    open_queue(device, &agent_control, 3), open_queue(device, &agent_in, 4), open_queue(device, &agent_out, 5);
    device.config->status = STATUS_DRIVER_OK;
    describe(&agent_in, 0, input, sizeof input, DESC_WRITE);
    submit(&agent_in);
    send(&agent_control, &open, sizeof open);
}

// Returns the text after `part`, or null.
static const char *after(const char *text, const char *part) {
    for (int i; *text; text++) {
        for (i = 0; part[i] && text[i] == part[i]; i++) {}
        if (!part[i]) return text + i;
    }
    return 0;
}

static void reply(const char *text) {
    u32 length = 0;
    while (text[length]) length++;
    send(&agent_out, text, length);
}

static void answer(const char *request) {
    const char *id = after(request, "\"id\":");
    if (after(request, "\"guest-sync") && id) {
        u32 digits = 0;
        while (id[digits] >= '0' && id[digits] <= '9') digits++;
        reply(after(request, "-delimited") ? "\377{\"return\":" : "{\"return\":"), send(&agent_out, id, digits), reply("}\n");
    } else if (after(request, "\"guest-ping\"")) {
        reply("{\"return\":{}}\n");
    } else if (after(request, "\"guest-fsfreeze-status\"")) {
        reply(is_frozen ? "{\"return\":\"frozen\"}\n" : "{\"return\":\"thawed\"}\n");
    } else if (after(request, "\"guest-fsfreeze-freeze\"") && !is_frozen) {
        is_frozen = 1;
        report("FREEZE"), reply("{\"return\":1}\n");
    } else if (after(request, "\"guest-fsfreeze-thaw\"")) {
        if (is_frozen) report("THAW");
        reply(is_frozen ? "{\"return\":1}\n" : "{\"return\":0}\n");
        is_frozen = 0;
    } else if (after(request, "\"guest-shutdown\"") && !is_frozen) {
        OUT(u16, PM_CONTROL, POWER_OFF);
    } else if (after(request, "\"execute\"")) {
        reply("{\"error\":{\"class\":\"CommandNotFound\",\"desc\":\"the command is unknown or disabled\"}}\n");
    }
}

// Answers the requests that have arrived. Each is one line.
static void serve_agent(void) {
    static char request[1024];
    static u32 length;
    if (!agent_in.notify || agent_in.used.index != agent_in.avail.index) return;
    for (u32 i = 0; i < agent_in.used.ring[(u16)(agent_in.used.index - 1) % QUEUE_SIZE].length; i++) {
        if (input[i] == '\n') request[length] = 0, length = 0, answer(request);
        else if (length < sizeof request - 1) request[length++] = input[i];
    }
    submit(&agent_in);
}

static void write_block(void) {
    int is_written = disk_count > 0;
    for (int i = 0; i < WORDS; i++) buffer[i] = last + 1;
    for (u32 i = 0; i < disk_count; i++)
        is_written &= transfer(&disks[i], BLK_OUT, (last + 1) % SLOTS, BLOCK) && transfer(&disks[i], BLK_FLUSH, 0, 0);
    last += is_written;
    report(is_written ? "ACK" : "FAILED");
}

void run(void) {
    // The low bits of the time-stamp counter differ at each boot.
    boot = __builtin_ia32_rdtsc();
    start_timer();
    OUT(u16, PM_ENABLE, POWER_BUTTON);
    for (u32 function = 0; function < 32 << 8; function++) {
        u32 id = read_pci(function, 0);
        if ((id == 0x10011af4 || id == 0x10421af4) && disk_count < DISKS_MAXIMUM) add_disk(open_device(function, BLK_F_FLUSH));
        if (id == 0x10031af4 || id == 0x10431af4) add_agent(open_device(function, CONSOLE_F_MULTIPORT));
    }
    print("\n"), report("START");
    for (u32 written_at = ticks;; await_tick()) {
        if (IN(u16, PM_STATUS) & POWER_BUTTON && !is_frozen) OUT(u16, PM_CONTROL, POWER_OFF);
        serve_agent();
        if (!is_frozen && ticks - written_at >= TICKS_PER_BLOCK) written_at = ticks, write_block();
    }
}
