<?php
// Predis in Sentinel mode; see ../sentinel.sh. Each round has its own client, as each
// request to a PHP program does.
error_reporting(E_ALL & ~E_DEPRECATED);
require 'Predis/Autoloader.php';
Predis\Autoloader::register();

$sentinels = array_map(fn($address) => "tcp://$address", explode(',', getenv('SENTINELS')));
while (true) {
    try {
        $client = new Predis\Client($sentinels, ['replication' => 'sentinel', 'service' => 'mymaster']);
        $client->incr(getenv('KEY'));
    } catch (Predis\CommunicationException $error) {
        error_log($error->getMessage());
    }
    usleep(50000);
}
