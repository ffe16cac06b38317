// proof.swift: two threads that use one Mutex and, if compiled with -D RACE, also change a number without locking.
//
// Without RACE the program is correct, so any warning of ThreadSanitizer is false. With RACE it has a data race, which
// ThreadSanitizer must find. proof.sh runs both versions.

internal import Glibc
internal import Synchronization

final class Shared {
    let list = Mutex<[Int]>([])
    var unprotectedCount = 0
}

@main struct Proof {
    static func main() {
        let shared = Shared()
        var threads = [pthread_t](repeating: 0, count: 2)
        for index in 0..<2 {
            pthread_create(
                &threads[index], nil,
                { argument in
                    let shared = Unmanaged<Shared>.fromOpaque(argument!).takeUnretainedValue()
                    for _ in 0..<100_000 {
                        shared.list.withLock { list in
                            list.append(1)
                            if list.count > 100 { list.removeAll() }
                        }
                        #if RACE
                            shared.unprotectedCount += 1
                        #endif
                    }
                    return nil
                }, Unmanaged.passUnretained(shared).toOpaque())
        }
        for thread in threads { pthread_join(thread, nil) }
        withExtendedLifetime(shared) { print("done") }
    }
}
