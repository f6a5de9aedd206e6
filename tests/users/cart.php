<?php
// Adds ?item to the session's cart and prints the cart. With ?gate, the request first holds the
// session open until that named pipe is closed.
session_start();
if (isset($_GET['gate'])) {
    file_get_contents($_GET['gate']);
}
$_SESSION['cart'][] = $_GET['item'];
header('Content-Type: application/json');
echo json_encode($_SESSION['cart']);
